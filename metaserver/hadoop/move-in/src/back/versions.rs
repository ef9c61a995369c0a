//! The layout version of each release of Hadoop. A NameNode starts only on its own.

use super::BackError;

/// The first layout version whose releases all have the storage type PROVIDED. Hadoop 3.0 lacks it.
pub(super) const PROVIDED: i32 = -65;
pub(super) const NVDIMM: i32 = -67;

/// The layout version for a release such as `3.5` or `3.3.6`. A vendor's suffix is ignored.
///
/// # Errors
/// [`BackError::Version`].
pub fn layout_of(hadoop: &str) -> Result<i32, BackError> {
    let numbers = Vec::from_iter(hadoop.split(['.', '-']).take(3).map(|it| it.parse::<u32>().ok()));
    match numbers[..] {
        [Some(2), Some(7..=10), ..] => Ok(-63),
        [Some(3), Some(0 | 1), ..] => Ok(-64),
        [Some(3), Some(2), ..] | [Some(3), Some(3), Some(0)] => Ok(-65),
        [Some(3), Some(3), ..] => Ok(-66),
        [Some(3), Some(4 | 5), ..] => Ok(-67),
        _ => Err(BackError::Version(hadoop.into())),
    }
}
