use std::path::{Path, PathBuf};

use clap::Args as _;
use tempfile::TempDir;
use tokio::sync::watch;

use crate::Test;
use crate::plan::State::{Failed, LeftOut, Passed, Running, Waiting};
use crate::plan::{self, Choice, State};
use crate::process;
use crate::report::{self, Outcome};
use crate::results::{Results, from_junit};
use crate::run::Run;
use crate::table::{Row, Table, Tier};

fn root() -> PathBuf {
    Path::new("../..").canonicalize().unwrap()
}

fn parse(rows: &[&str]) -> anyhow::Result<Vec<Row>> {
    let rows = Vec::from_iter(rows.iter().map(|row| format!("{{about: '', name: {row}}}")));
    Ok(Table::parse(&format!("suites: [{}]", rows.join(",")))?.suites)
}

async fn run(rows: &[Row], options: Run) -> (TempDir, Run, Vec<State>, Vec<Outcome>) {
    let logs = TempDir::new().unwrap();
    let run = Run { root: root(), logs: logs.path().into(), ..options };
    let (states, outcomes) = run.all(rows, watch::channel(false).1).await.unwrap();
    (logs, run, states, outcomes)
}

fn chosen(choice: Choice) -> Vec<Row> {
    let mut table = Table::read(&root()).unwrap();
    table.add_release_campaigns();
    choice.select(&table.suites).unwrap()
}

fn suites(choices: impl IntoIterator<Item = Choice>) -> Vec<String> {
    let rows = choices.into_iter().flat_map(chosen);
    let mut names = Vec::from_iter(rows.filter(|row| row.tier.is_some()).map(|row| row.name));
    names.sort();
    names
}

#[test]
fn the_parts_of_ci_run_each_suite_once() {
    let all = Choice::default;
    assert_eq!(
        suites([Choice { local: true, ..all() }, Choice { skip_local: true, ..all() }]),
        suites([all()])
    );
    assert_eq!(
        suites([Choice { no_kubernetes: true, ..all() }, Choice { k8s: true, ..all() }]),
        suites([all()])
    );
    assert!(suites([Choice { full: true, ..all() }]).len() > suites([all()]).len());
}

#[test]
fn a_release_passes_all_suites_and_each_campaign_with_options_that_it_has() {
    let release = chosen(Choice { release: true, ..Choice::default() });
    let table = Table::read(&root()).unwrap();
    for suite in table.suites.iter().filter(|row| row.tier.is_some()) {
        assert!(release.iter().any(|row| row.name == suite.name), "{}", suite.name);
    }
    // The suites of these are in the table.
    for campaign in table.campaigns.iter().filter(|it| !["tests", "pools"].contains(&&*it.name)) {
        assert!(!campaign.release.is_empty(), "{}", campaign.name);
        let words = campaign.release.iter().flat_map(|form| form.split(' '));
        for option in words.filter(|word| word.starts_with("--")) {
            assert!(campaign.options.contains(option), "{} {option}", campaign.name);
        }
    }
    let full = chosen(Choice { full: true, ..Choice::default() });
    assert!(full.iter().all(|row| row.tier != Some(Tier::Release)));
    let without = chosen(Choice { release: true, no_kubernetes: true, ..Choice::default() });
    assert!(without.iter().all(|row| !row.starts_kubernetes() && row.name != "kubernetes"));
}

#[tokio::test]
async fn a_continued_run_repeats_only_what_it_needs_and_says_what_has_not_run() {
    let all = parse(&[
        "step, run: echo",
        "early, run: echo, tier: ci",
        r#"measured, run: 'echo 1.02 >"$METAFS_EVIDENCE/figures"', tier: release, needs: [step]"#,
        "broken, run: 'false', tier: full",
        "after, run: echo, tier: release, needs: [broken]",
    ])
    .unwrap();
    let from = |name: &str| Choice { release: true, from: Some(name.into()), ..Choice::default() };
    assert!(from("typo").select(&all).unwrap_err().to_string().contains("no suite typo"));
    let rows = from("measured").select(&all).unwrap();
    let (_logs, run, states, _) = run(&rows, Run::default()).await;
    assert_eq!(report::figures(&run, &rows), "\nmeasured: \n1.02\n");
    assert_eq!(
        report::verdict(&all, &rows, &states),
        "\nPassed:\n  measured\n\nFailed:\n  broken\n\nNot run:\n  early, after\n\n\
         To continue: e2e/test --release --from broken\n"
    );
}

#[test]
fn no_local_suite_needs_root() {
    let needs_root = |choice| chosen(choice).iter().any(|row| row.name == "root");
    assert!(needs_root(Choice::default()));
    assert!(!needs_root(Choice { local: true, ..Choice::default() }));
}

#[test]
fn the_table_runs_every_script_and_every_test_program() {
    let table = Table::read(&root()).unwrap();
    let of_suites = table.suites.iter().flat_map(|it| [&it.run, &it.builds]);
    let runs = of_suites.chain(table.campaigns.iter().map(|it| &it.run));
    let words = Vec::from_iter(runs.flat_map(|run| run.split([' ', '\n', ';'])));
    // hadoop-contract runs Python's clients.
    let script = r"shopt -s nullglob
        printf '%s\n' e2e/k8s/*.sh e2e/clients/*/run | grep -v /python/
        printf '%s\n' {*,e2e/*,metaserver/{*,*/*}}/tests/*{.rs,/main.rs} |
          sed -E '/src.tests/d; s|.*/tests/(\w+).*|--test=\1|'";
    let found = process::shell(&root(), script, &[]).output().unwrap();
    let found = String::from_utf8(found.stdout).unwrap();
    assert!(found.contains("--test=namespace\n") && found.contains("10-install"), "{found}");
    let missing = Vec::from_iter(found.lines().filter(|word| !words.contains(word)));
    assert!(missing.is_empty(), "add to e2e/suites.yaml: {missing:?}");
}

#[test]
fn a_wrong_table_or_name_is_refused() {
    let error = |rows: &[&str]| parse(rows).unwrap_err().to_string();
    assert!(error(&["a, run: x", "a, run: y"]).contains("two rows"));
    assert!(error(&["a, run: x, needs: [b]", "b, run: y"]).contains("no row above"));
    assert!(error(&["a, run: x, minutes: -1"]).contains("wrong minutes"));
    let choice = Choice { names: vec!["b".into()], ..Choice::default() };
    assert!(choice.select(&[]).unwrap_err().to_string().contains("no suite b"));
}

#[test]
fn lanes_run_side_by_side_and_a_row_without_one_runs_alone() {
    let rows = [
        "a, run: x, lane: l",
        "b, run: x, lane: l",
        "c, run: x, lane: m",
        "d, run: x",
        "e, run: x, lane: n",
    ];
    let next = |states: [State; 5]| plan::next(&parse(&rows).unwrap(), &states);
    assert_eq!(next([Running, Waiting, Waiting, Waiting, Waiting]), Some((2, Running)));
    assert_eq!(next([Failed, Waiting, Running, Waiting, Waiting]), Some((1, Running)));
    assert_eq!(next([Passed, Passed, Running, Waiting, Waiting]), None);
    assert_eq!(next([Passed, Passed, Passed, Running, Waiting]), None);
}

#[tokio::test]
async fn each_kind_of_failure_fails_its_suite_and_no_other() {
    let rows = parse(&[
        "status, run: 'echo the cause; false; true'",
        "check, run: 'source e2e/cluster/checks.sh; check one true; check two false'",
        "slow, run: sleep 600, minutes: 0.01",
        "empty, run: 'echo; echo test result: ok. 0 passed'",
        "after, run: echo, needs: [status]",
        "good, run: echo",
    ])
    .unwrap();
    let (_logs, run, states, outcomes) = run(&rows, Run { seed: 7, ..Run::default() }).await;
    assert_eq!(
        states,
        [Failed, Failed, Failed, Failed, LeftOut("\"status\" has failed".into()), Passed]
    );
    assert_eq!(
        outcomes[1].results,
        Results { passed: 1, failed: vec!["two".into()], selectors: Vec::new() }
    );
    assert!(outcomes[2].results.failed[0].contains("did not end within"));
    let text = report::failure(&run, &rows[0], &outcomes[0].results, false);
    assert!(text.contains("| the cause") && text.contains("e2e/test --seed 7 status\n"), "{text}");
}

#[tokio::test]
async fn a_missing_optional_tool_is_named_and_fails_only_a_strict_run() {
    let rows =
        parse(&["java, run: die no Java, optional: true", "client, run: echo, needs: [java]"])
            .unwrap();
    let (_, _, states, _) = run(&rows, Run { is_lenient: true, ..Run::default() }).await;
    assert_eq!(report::left_out(&rows, &states, &[]), "\nLeft out (no Java):\n  java, client\n");
    assert_eq!(run(&rows, Run::default()).await.2[0], Failed);
}

#[tokio::test]
async fn a_step_stops_after_its_last_suite_unless_it_is_kept() {
    let rows = parse(&[
        r#"step, run: 'touch "$METAFS_EVIDENCE/up"', stop: 'rm "$METAFS_EVIDENCE/up"'"#,
        "first, run: echo, needs: [step]",
        r#"last, run: 'ls "$METAFS_EVIDENCE/../step/up"', needs: [first]"#,
    ])
    .unwrap();
    for keep in [false, true] {
        let (logs, _, states, _) = run(&rows, Run { keep, ..Run::default() }).await;
        assert_eq!(states, [Passed, Passed, Passed]);
        assert_eq!(logs.path().join("step/up").exists(), keep);
    }
}

#[test]
fn the_results_of_junit_and_cargo_are_counted() {
    let report = r#"<testsuite><testcase classname="a.B" name="c"/>
        <testcase classname="a.B" name="d"><skipped/></testcase>
        <testcase classname="a.B" name="e"><error type="T" message="x&#10;ok y"/></testcase>
        </testsuite>"#;
    let cargo = "test f ... FAILED\ntest result: FAILED. 2 passed; 1 failed";
    let failed = vec!["L B.e: T x ok y".into(), "f".into()];
    assert_eq!(
        Results::count(&from_junit("L", report).unwrap(), cargo),
        Results { passed: 3, failed, selectors: vec![vec!["--exact".into(), "f".into()]] }
    );
}

#[tokio::test]
async fn a_failure_names_the_command_that_repeats_only_its_test() {
    let rows = parse(&[
        r#"rust, run: 'echo "test a::b ... FAILED" "$@"; false'"#,
        r#"java, run: 'echo "FAILED hdfs:// ShellTest.ls[1]: x" "$@" >>"$METAFS_E2E_RESULTS"'"#,
        r#"hdfs, run: 'echo "FAILED HDFS: TestQuota#testSpace" "$@" >>"$METAFS_E2E_RESULTS"'"#,
        r#"whole, run: 'echo "test a::b ... FAILED"; false'"#,
    ])
    .unwrap();
    let (_logs, run, _, outcomes) = run(&rows, Run::default()).await;
    let commands = [
        "rust --unoptimised -- '--exact' 'a::b'",
        "java --unoptimised -- 'ShellTest.ls'",
        "hdfs --unoptimised -- 'TestQuota#testSpace'",
        "whole --unoptimised",
    ];
    for (at, command) in commands.iter().enumerate() {
        let text = report::failure(&run, &rows[at], &outcomes[at].results, true);
        assert!(text.ends_with(&format!("repeat: e2e/test --seed 0 {command}\n")), "{text}");
    }
}

#[test]
fn only_the_targets_of_the_chosen_suites_are_built() {
    let rows = chosen(Choice { names: vec!["histories".into()], ..Choice::default() });
    let step = rows.iter().find(|row| row.name == "programs").unwrap();
    assert_eq!(plan::targets(&rows, step), "--test=namespace");
}

/// Runs a script of `e2e/` that must not get as far as Cargo. Returns its status and its output.
fn without_cargo(arguments: &str) -> (Option<i32>, String) {
    let script = format!("cargo() {{ exit 99; }}; export -f cargo; e2e/{arguments} 2>&1");
    let output = process::shell(&root(), &script, &[]).output().unwrap();
    (output.status.code(), String::from_utf8(output.stdout).unwrap())
}

#[test]
fn a_mistyped_option_is_refused_before_a_build() {
    for arguments in ["test --lokal", "dev --hdfs-prot", "soak fautls", "soak faults --minuts"] {
        let (status, output) = without_cargo(arguments);
        assert_eq!(status, Some(2), "{output}");
        assert!(output.contains(arguments.rsplit_once(' ').unwrap().1), "{output}");
    }
}

#[test]
fn the_help_needs_no_build_and_has_each_option_and_campaign() {
    let (_, help) = without_cargo("test --help");
    let options = Test::augment_args(clap::Command::new("test"));
    for name in options.get_arguments().filter_map(|option| option.get_long()) {
        assert!(help.contains(&format!("\n  --{name} ")), "--{name} is missing in: {help}");
        assert_eq!(without_cargo(&format!("test --{name} --help")), (Some(0), help.clone()));
    }
    let (_, help) = without_cargo("soak --help");
    for campaign in Table::read(&root()).unwrap().campaigns {
        let line = format!("  {} {}", campaign.name, campaign.options);
        assert!(help.lines().any(|it| it == line.trim_end()), "{line} is missing in: {help}");
    }
}
