//! Decides which DataNodes and racks a group can lose.

use super::Indices;

/// Where an internal block is.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Place<'a> {
    pub datanode: &'a str,
    pub rack: &'a str,
    pub index: u8,
}

/// The internal blocks on which a group relies.
#[derive(Debug)]
pub(crate) struct Margin<'a> {
    /// Sorted by DataNode.
    places: Vec<Place<'a>>,
    needed: usize,
}

impl<'a> Margin<'a> {
    /// Any `needed` indices restore the group.
    pub fn new(places: impl Iterator<Item = Place<'a>>, needed: usize) -> Self {
        let mut places = Vec::from_iter(places);
        places.sort_unstable_by_key(|own| own.datanode);
        Self { places, needed }
    }

    fn indices_without(&self, is_lost: impl Fn(&Place<'a>) -> bool) -> usize {
        let left = self.places.iter().filter(|own| !is_lost(own));
        Indices::from_iter(left.map(|own| own.index)).count()
    }

    fn shares(&self) -> impl Iterator<Item = &[Place<'a>]> {
        self.places.chunk_by(|a, b| a.datanode == b.datanode)
    }

    pub fn indices(&self) -> usize {
        self.indices_without(|_| false)
    }

    pub fn datanodes(&self) -> usize {
        self.shares().count()
    }

    pub fn is_enough(&self) -> bool {
        self.indices() >= self.needed
    }

    /// The DataNodes without which too few indices are left.
    pub fn essential(&self) -> impl Iterator<Item = &'a str> {
        let spare = self.indices().saturating_sub(self.needed);
        let large = self.shares().filter(move |own| own.len() > spare).map(|own| own[0].datanode);
        large.filter(|uuid| self.indices_without(|own| own.datanode == *uuid) < self.needed)
    }

    /// Whether any two DataNodes may fail. This does not rely on a second replica of an index.
    pub fn survives_two(&self) -> bool {
        let largest = |(first, second): (usize, usize), share: &[Place<'a>]| {
            (first.max(share.len()), second.max(first.min(share.len())))
        };
        let (first, second) = self.shares().fold((0, 0), largest);
        self.indices() >= self.needed + first + second
    }

    pub fn survives_rack(&self) -> bool {
        let left = |lost: &Place<'a>| self.indices_without(|own| own.rack == lost.rack);
        self.places.iter().all(|lost| left(lost) >= self.needed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_distinct_indices_on_other_datanodes_make_up_for_a_loss() {
        // Each word has the DataNode, the rack and the index.
        for (places, essential, survives_two, survives_rack) in [
            ("ax0 bx1 cy2 dy3 ez4", "", true, true),
            ("ax0 bx1 cx2 dy3 ey4", "", true, false),
            ("aw0 bx1 cy2 dz3", "", false, true),
            ("ax0 by1 cz2", "abc", false, false),
            ("av0 bw1 cx2 dy2 ez2", "ab", false, false),
            ("ax0 by1 cz2 ax3", "a", false, false),
            ("aw0 bx1 cy2 dz3 aw4", "", false, true),
        ] {
            let parsed = places.split(' ').map(|word| Place {
                datanode: &word[..1],
                rack: &word[1..2],
                index: word[2..].parse().unwrap(),
            });
            let margin = Margin::new(parsed, 3);
            assert_eq!(String::from_iter(margin.essential()), essential, "{places}");
            let found = (margin.survives_two(), margin.survives_rack());
            assert_eq!(found, (survives_two, survives_rack), "{places}");
        }
    }
}
