//! Counts the tests of a suite.

use anyhow::Context as _;

#[derive(Debug, Default, PartialEq, Eq)]
pub struct Results {
    pub passed: usize,
    pub failed: Vec<String>,
}

impl Results {
    /// Reads the lines that `check` of a script has recorded, and the output of cargo's tests.
    pub fn count(checks: &str, output: &str) -> Self {
        let totals = output.lines().filter_map(|line| line.strip_prefix("test result: "));
        let of_cargo = totals.filter_map(|line| line.split(' ').nth(1)?.parse::<usize>().ok());
        let of_scripts = checks.lines().filter(|line| line.starts_with("ok "));
        let tests = output.lines().filter_map(|line| line.strip_prefix("test "));
        let failed = (checks.lines().filter_map(|line| line.strip_prefix("FAILED ")))
            .chain(tests.filter_map(|line| line.strip_suffix(" ... FAILED")));
        Self {
            passed: of_cargo.sum::<usize>() + of_scripts.count(),
            failed: failed.map(str::to_owned).collect(),
        }
    }
}

/// Converts a report of JUnit to lines as `check` records them, and `skipped NAME`.
pub fn from_junit(label: &str, report: &str) -> anyhow::Result<String> {
    let report = roxmltree::Document::parse(report).context("the report of JUnit is no XML")?;
    let mut lines = String::new();
    for case in report.descendants().filter(|node| node.has_tag_name("testcase")) {
        let class = case.attribute("classname").and_then(|name| name.rsplit('.').next());
        let test = case.attribute("name").unwrap_or_default();
        let name = format!("{label} {}.{test}", class.unwrap_or_default());
        let child = |tag| case.children().find(|node| node.has_tag_name(tag));
        let line = match child("failure").or(child("error")) {
            Some(failure) => {
                let [kind, message] =
                    ["type", "message"].map(|it| failure.attribute(it).unwrap_or_default());
                format!("FAILED {name}: {kind} {message:.300}")
            }
            None if child("skipped").is_some() => format!("skipped {name}"),
            None => format!("ok {name}"),
        };
        lines += &(line.replace('\n', " ") + "\n");
    }
    Ok(lines)
}
