//! The memory and the volume that each server needs, by the rules of `docs/operate/sizing.md`.

use serde::Serialize;

use super::survey::Counts;

const GIB: u64 = 1 << 30;

/// Files with one block each, and their memory and volume in GiB.
const PLANNED: [(u64, u64, u64); 3] =
    [(2_000_000, 1, 10), (20_000_000, 4, 20), (100_000_000, 10, 50)];

/// Memory for a block with more than three replicas, on top: 200 bytes within 40% of the limit.
const MEMORY_FOR_MORE_REPLICAS: u64 = 500;

/// The rows of a file with one block, without its name, bytes.
const ROW_BYTES: u64 = 70;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Sizes {
    pub memory_gib: u64,
    pub volume_gib: u64,
}

impl Sizes {
    pub(super) fn of(counts: &Counts) -> Self {
        let items = counts.blocks.max(counts.files + counts.directories);
        let memory = interpolate(counts.blocks, PLANNED.map(|(files, memory, _)| (files, memory)))
            + counts.blocks_with_more_replicas * MEMORY_FOR_MORE_REPLICAS;
        let volume = interpolate(items, PLANNED.map(|(files, _, volume)| (files, volume)))
            .max(3 * (items * ROW_BYTES + counts.attribute_bytes));
        // The smallest size has room for a few blocks with many replicas.
        let memory_gib = (memory - GIB / 8).div_ceil(GIB);
        Self { memory_gib, volume_gib: volume.div_ceil(GIB) }
    }
}

/// Bytes on the lines between points of a count and GiB. Above the last one they are proportional.
fn interpolate(count: u64, points: [(u64, u64); 3]) -> u64 {
    let count = count.max(points[0].0);
    let pairs = [(points[0], points[1]), (points[1], points[2])];
    let within = pairs.into_iter().find(|(_, (end, _))| count <= *end);
    let ((start, low), (end, high)) = within.unwrap_or(((0, 0), points[2]));
    let above =
        u128::from(count - start) * u128::from((high - low) * GIB) / u128::from(end - start);
    low * GIB + above as u64
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sizes(counts: Counts) -> (u64, u64) {
        let sizes = Sizes::of(&counts);
        (sizes.memory_gib, sizes.volume_gib)
    }

    fn files(files: u64) -> Counts {
        Counts { files, blocks: files, attribute_bytes: 27 * files, ..Counts::default() }
    }

    #[test]
    fn the_sizes_are_those_of_the_manual() {
        let manual = include_str!("../../../../../docs/operate/sizing.md");
        for millions in [2, 20, 100] {
            let (memory, volume) = sizes(files(millions * 1_000_000));
            let row = format!("| {millions} million | {memory} GiB | {volume} GiB |");
            assert!(manual.contains(&row), "{row}");
        }
    }

    #[test]
    fn the_sizes_grow_with_blocks_replicas_and_attributes() {
        assert_eq!(sizes(Counts { blocks_with_more_replicas: 9, ..files(9) }), (1, 10));
        assert_eq!(sizes(files(60_000_000)), (7, 35));
        assert_eq!(sizes(files(400_000_000)), (40, 200));
        assert_eq!(sizes(Counts { blocks: 0, ..files(100_000_000) }), (1, 50));
        assert_eq!(
            sizes(Counts { blocks_with_more_replicas: 2_000_000, ..files(2_000_000) }),
            (2, 10)
        );
        assert_eq!(sizes(Counts { attribute_bytes: 10 * GIB, ..files(2_000_000) }), (1, 31));
    }
}
