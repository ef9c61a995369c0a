use std::path::{Path, PathBuf};

use tempfile::TempDir;
use tokio::sync::watch;

use crate::plan::State::{Failed, LeftOut, Passed, Running, Waiting};
use crate::plan::{self, Choice, State};
use crate::process;
use crate::report::{self, Outcome};
use crate::results::{Results, from_junit};
use crate::run::Run;
use crate::table::{Row, Table};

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
    choice.select(&Table::read(&root()).unwrap().suites).unwrap()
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
        suites([Choice { unit: true, ..all() }, Choice { k8s: true, ..all() }]),
        suites([all()])
    );
    assert!(suites([Choice { full: true, ..all() }]).len() > suites([all()]).len());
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
    let runs =
        table.suites.iter().map(|it| &it.run).chain(table.campaigns.iter().map(|it| &it.run));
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
    assert_eq!(outcomes[1].results, Results { passed: 1, failed: vec!["two".into()] });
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
        Results { passed: 3, failed }
    );
}
