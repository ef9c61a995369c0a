//! A request, and the answer that proves that it has reached its work.

use crate::tree::{Place, Shape};

/// The bytes of a success, or the text of an error.
pub type Answer = Result<usize, String>;

/// The errors of paths that only renames can make.
const LIMITS: [&str; 4] =
    ["Pathname too long", "too deep", "support .reserved", "no path below /.reserved"];

pub enum Request {
    Rpc { protocol: &'static str, method: &'static str, message: Vec<u8> },
    Http { method: &'static str, target: String },
}

pub struct Call {
    /// That of the method or the route.
    pub name: String,
    pub place: Place,
    pub request: Request,
    /// A part of the error; `None`: the call succeeds.
    pub fails_with: Option<&'static str>,
}

impl Call {
    pub fn accepts(&self, answer: &Answer, shape: Shape) -> bool {
        let Err(error) = answer else { return self.fails_with.is_none() };
        self.fails_with.is_some_and(|part| error.contains(part))
            || (shape.by_id && LIMITS.iter().any(|part| error.contains(part)))
            // A writer loses a file that is moved so deep.
            || (shape.is_too_deep() && self.place.is_open() && error.contains("does not exist"))
    }
}
