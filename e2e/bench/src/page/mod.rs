//! The program `metafs-bench-page`. It turns the results of `e2e/bench/run` into the tables and the
//! chart of `docs/internals/benchmarks.md`.

mod chart;
mod markdown;
mod results;
mod tables;

use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use clap::Parser;

use self::results::{Results, read};
use self::tables::Tables;

/// Prints the results of e2e/bench/run as Markdown tables, and draws their chart.
#[derive(Debug, Parser)]
#[command(name = "metafs-bench-page", version)]
pub struct Args {
    /// The directory with the results. It gets the chart too.
    results: PathBuf,
    /// Replaces the marked regions of this page, and the chart beside it.
    #[arg(long, value_name = "PAGE")]
    write: Option<PathBuf>,
}

pub fn run(args: &Args) -> anyhow::Result<()> {
    let results = Results::read(&args.results)?;
    let Tables { regions, complete, missing } = Tables::of(&results);
    for (_, text) in &regions {
        println!("{text}");
    }
    let chart = chart::draw(&results);
    write(&args.results.join(chart::FILE), &chart)?;
    if results.quick {
        eprintln!("These figures are from a smoke run, and mean nothing.");
    }
    let missing = Vec::from_iter(missing).join(" ");
    if !missing.is_empty() {
        eprintln!("Some figures are missing. Measure them with: e2e/bench/run {missing}");
    }
    if let Some(path) = &args.write {
        ensure!(!results.quick, "the page takes no figures from a smoke run");
        ensure!(!complete.is_empty(), "the page is unchanged, because figures are missing");
        write(path, &markdown::replace_regions(read(path)?, &complete)?)?;
        let names = Vec::from_iter(complete.iter().map(|(name, _)| *name));
        if names.contains(&"machine") {
            write(&path.with_file_name(chart::FILE), &chart)?;
        }
        eprintln!("The page has new figures for: {}", names.join(" "));
    }
    Ok(())
}

fn write(path: &Path, text: &str) -> anyhow::Result<()> {
    std::fs::write(path, text).with_context(|| format!("cannot write {}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rpc::report::{Goals, Report, Sample};
    use crate::rpc::target::System;

    fn save(directory: &Path, file: &str, quick: bool, rate: f64) -> anyhow::Result<()> {
        let mut report = Report::new(quick, 1, 1, 1.0, 1);
        for (system, rate) in
            [(System::NameNode, 500.0), (System::NameNodeFine, 1e3), (System::Metafs, rate)]
        {
            report.add("mkdirs, 64 clients", "/s", Goals::default(), system, Sample::new(rate));
        }
        write(&directory.join("machine.txt"), "A machine.\n")?;
        write(&directory.join(file), &report.json()?)
    }

    #[test]
    fn a_repeated_part_replaces_its_figures_in_the_page_and_the_chart() -> anyhow::Result<()> {
        let directory = tempfile::tempdir()?;
        save(directory.path(), "1.json", false, 2e3)?;
        save(directory.path(), "2.json", false, 3e3)?;
        let results = Results::read(directory.path())?;
        let page = include_str!("../../../../docs/internals/benchmarks.md").to_owned();
        let page = markdown::replace_regions(page, &Tables::of(&results).regions)?;
        assert!(page.contains("| mkdirs | 1,000 | fine | 3,000 | **3.00** |"), "{page}");
        assert!(chart::draw(&results).contains(">3,000 (3.00×)<"));
        Ok(())
    }

    #[test]
    fn a_separate_part_is_written_alone_and_names_its_machine() -> anyhow::Result<()> {
        let directory = tempfile::tempdir()?;
        let results = directory.path().to_owned();
        save(&results, "1.json", false, 2e3)?;
        for (number, (_, name, _)) in tables::ENGINES.iter().enumerate() {
            let row = read(&results.join("1.json"))?.replace("mkdirs", name);
            write(&results.join(format!("2-{number}.json")), &row)?;
        }
        let (page, old) =
            (results.join("page.md"), "<!-- begin namenode -->1<!-- end namenode -->");
        write(&page, &format!("{old}<!-- begin engines --><!-- end engines -->"))?;
        run(&Args { results, write: Some(page.clone()) })?;
        let page = read(&page)?;
        assert!([old, "**2.00**", "A machine."].iter().all(|text| page.contains(text)), "{page}");
        Ok(())
    }

    #[test]
    fn smoke_runs_and_incomplete_runs_are_not_written() -> anyhow::Result<()> {
        let directory = tempfile::tempdir()?;
        let results = directory.path().to_owned();
        let args = Args { write: Some(results.join("page.md")), results };
        for (quick, reason) in [(true, "smoke run"), (false, "figures are missing")] {
            save(directory.path(), "1.json", quick, 2e3)?;
            let error = run(&args).expect_err("is refused").to_string();
            assert!(error.contains(reason), "{error}");
        }
        Ok(())
    }
}
