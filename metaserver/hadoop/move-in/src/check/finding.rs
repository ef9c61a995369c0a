//! Obstacles and warnings, with their counts and examples.

use serde::Serialize;

use super::obstacle::Obstacle;

/// Limit of the examples of a finding in the namespace.
pub(super) const MAX_EXAMPLES: usize = 5;

/// One kind of obstacle or warning. Its JSON form is part of `metactl`'s output.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Finding {
    /// A name for programs, which stays the same.
    pub code: &'static str,
    pub problem: String,
    pub remedy: String,
    /// How many paths, keys or hosts have the problem. 0 if it is one of the whole cluster.
    pub count: u64,
    /// Some or all of them.
    pub examples: Vec<String>,
    /// Whether it is an obstacle that a person can accept by its code.
    pub acceptable: bool,
}

impl Finding {
    pub(super) fn new(
        code: &'static str,
        problem: impl Into<String>,
        remedy: impl Into<String>,
    ) -> Self {
        Self {
            code,
            problem: problem.into(),
            remedy: remedy.into(),
            count: 0,
            examples: Vec::new(),
            acceptable: false,
        }
    }

    /// Lists everything that has the problem.
    pub(super) fn of(self, all: impl IntoIterator<Item = impl Into<String>>) -> Self {
        let examples: Vec<String> = all.into_iter().map(Into::into).collect();
        Self { count: examples.len() as u64, examples, ..self }
    }
}

impl From<Obstacle> for Finding {
    fn from(obstacle: Obstacle) -> Self {
        Self::new(obstacle.code(), obstacle.problem(), obstacle.remedy())
    }
}

impl std::fmt::Display for Finding {
    /// Several lines. Control characters in examples are escaped, because any user names files.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let count = if self.count > 0 { format!(" ({})", self.count) } else { String::new() };
        writeln!(f, "{}{count}: {}.", self.code, self.problem)?;
        for example in &self.examples {
            let escape =
                |c: char| if c.is_control() { c.escape_debug().to_string() } else { c.into() };
            writeln!(f, "    {}", example.chars().map(escape).collect::<String>())?;
        }
        if let more @ 1.. = self.count.saturating_sub(self.examples.len() as u64)
            && !self.examples.is_empty()
        {
            writeln!(f, "    and {more} more")?;
        }
        write!(f, "  Remedy: {}.", self.remedy)
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Findings {
    /// Each of them stops the move.
    pub obstacles: Vec<Finding>,
    /// The obstacles that a person has accepted.
    pub accepted: Vec<Finding>,
    /// What is lost or changes, and what the administrator must add.
    pub warnings: Vec<Finding>,
}

impl Findings {
    pub(super) fn stop(&mut self, finding: Finding) {
        add(&mut self.obstacles, finding);
    }

    /// For what would lock users out or let others in. `--accept CODE` accepts it.
    pub(super) fn stop_unless_accepted(&mut self, finding: Finding) {
        self.stop(Finding { acceptable: true, ..finding });
    }

    pub(super) fn accept(&mut self, codes: &[String]) {
        let is_accepted =
            |it: &mut Finding| it.acceptable && codes.iter().any(|code| code == it.code);
        self.accepted.extend(self.obstacles.extract_if(.., is_accepted));
        let unused = codes.iter().filter(|code| self.accepted.iter().all(|it| it.code != **code));
        let finding = Finding::new(
            "NotAccepted",
            "These names have no effect: there is no such obstacle, or it cannot be accepted",
            "Remove them from --accept",
        )
        .of(unused);
        if finding.count > 0 {
            self.warn(finding);
        }
    }

    pub(super) fn warn(&mut self, finding: Finding) {
        add(&mut self.warnings, finding);
    }
}

/// Joins findings that differ only in their examples.
fn add(list: &mut Vec<Finding>, new: Finding) {
    match list.iter_mut().find(|old| (old.code, &old.problem) == (new.code, &new.problem)) {
        Some(old) => {
            old.count += new.count;
            old.examples.extend(new.examples);
        }
        None => list.push(new),
    }
}
