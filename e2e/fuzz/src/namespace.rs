//! A namespace in memory.

use metafs_namespace::export::Importer;
use metafs_namespace::{Batch, Command, Format, MemoryRows, Op, Reply};

/// It is later than all times in the samples.
const TIME_MS: i64 = 2_000_000_000_000;

pub fn apply(rows: &mut MemoryRows, op: Op) -> anyhow::Result<Reply> {
    let mut batch = Batch::new(&*rows)?;
    let reply = batch.apply(&Command { time_ms: TIME_MS, op })?;
    let changes = batch.finish()?;
    rows.apply(changes);
    Ok(reply?)
}

pub fn empty() -> anyhow::Result<MemoryRows> {
    let mut rows = MemoryRows::default();
    apply(&mut rows, Op::RaiseFormat(Format::NEWEST))?;
    apply(&mut rows, Op::SetSettings(Box::default()))?;
    Ok(rows)
}

pub fn imported(export: &[u8]) -> anyhow::Result<MemoryRows> {
    let mut rows = empty()?;
    let mut importer = Importer::new(Format::NEWEST, 4096);
    let mut chunks = importer.push(export)?;
    chunks.push(importer.finish()?);
    for chunk in chunks {
        apply(&mut rows, Op::Import(chunk))?;
    }
    Ok(rows)
}
