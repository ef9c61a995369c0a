//! Exports, and the rows in them.

use metafs_namespace::command::ImportChunk;
use metafs_namespace::export::Importer;
use metafs_namespace::keys::{is_covered, row_hash};
use metafs_namespace::{Format, MemoryRows, Op, View};

use crate::namespace::{apply, empty};
use crate::{Target, samples};

pub struct Exports {
    empty: MemoryRows,
    samples: Vec<Vec<u8>>,
}

impl Exports {
    pub fn new() -> anyhow::Result<Self> {
        let newest = format!("format-{}", Format::NEWEST);
        let older = (1..=Format::NEWEST.0).map(|number| format!("format-{number}"));
        let others = ["following", "restored", "tiered"].map(|name| format!("{newest}/{name}"));
        let read = |name: String| std::fs::read(samples().join(name).join("export.bin"));
        let samples = older.chain(others).map(read).collect::<Result<_, _>>()?;
        Ok(Self { empty: empty()?, samples })
    }
}

impl Target for Exports {
    fn seeds(&self) -> Vec<Vec<u8>> {
        self.samples.clone()
    }

    /// Imports the rows before the first error, as if the export ended there with their checksum.
    fn read(&self, input: &[u8]) -> anyhow::Result<()> {
        let mut importer = Importer::new(Format::NEWEST, 1);
        let chunks = input.chunks(64).map_while(|piece| importer.push(piece).ok()).flatten();
        let rows = Vec::from_iter(chunks.flat_map(|chunk| chunk.rows));
        let mut scratch = Vec::new();
        let covered = rows.iter().filter(|(key, _)| is_covered(key));
        let hashes = covered.map(|(key, value)| row_hash(key, value, &mut scratch));
        let finish = Some(hashes.fold(0, u128::wrapping_add));
        let mut namespace = self.empty.clone();
        apply(&mut namespace, Op::Import(ImportChunk { sequence: 0, rows, finish }))?;
        View::new(&namespace)?.totals()?;
        Ok(())
    }
}
