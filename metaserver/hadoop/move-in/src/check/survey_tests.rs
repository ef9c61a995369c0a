use std::path::{Path, PathBuf};

use metafs_hdfs_storage::directory::NameDirectory;

use super::*;

fn sample(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../e2e/samples/hdfs").join(name)
}

fn survey(path: &Path) -> Result<Survey, SurveyError> {
    Survey::at(path, &mut |_| {})
}

/// A name directory with those files of a sample whose names `is_kept` accepts.
fn copy_of(name: &str, is_kept: impl Fn(&str) -> bool) -> tempfile::TempDir {
    let copy = tempfile::tempdir().unwrap();
    let current = copy.path().join("current");
    std::fs::create_dir(&current).unwrap();
    for entry in sample(name).join("current").read_dir().unwrap().map(Result::unwrap) {
        if is_kept(entry.file_name().to_str().unwrap()) {
            std::fs::copy(entry.path(), current.join(entry.file_name())).unwrap();
        }
    }
    copy
}

fn summary(findings: &[Finding]) -> Vec<String> {
    let line = |it: &Finding| format!("{} {} {}", it.code, it.count, it.examples.join(" "));
    findings.iter().map(line).collect()
}

#[test]
fn links_are_found_with_their_paths_and_striped_files_pass() {
    let expected = ["SymbolicLink 1 /links/link"];
    assert_eq!(summary(&survey(&sample("obstacles")).unwrap().findings.obstacles), expected);
}

#[test]
fn obstacles_that_are_newer_than_the_image_are_found_in_the_edits() {
    let is_old = |name: &str| !name.starts_with("fsimage") || name.contains("_0000000000000000000");
    let obstacles = survey(copy_of("obstacles", is_old).path()).unwrap().findings.obstacles;
    let [found] = &summary(&obstacles)[..] else { panic!("{obstacles:?}") };
    for expected in ["UnsupportedEdit 1 ", "no symbolic links"] {
        assert!(found.contains(expected), "{found}");
    }
    // A NameNode has no edits from its time as a standby.
    let with_gap =
        copy_of("3.5.0", |name| is_old(name) && !name.contains("edits_0000000000000000188"));
    let findings = survey(with_gap.path()).unwrap().findings;
    assert_eq!(findings.obstacles, []);
    assert!(findings.warnings.iter().any(|warning| warning.code == "EditsNotChecked"));
}

#[test]
fn the_images_of_each_hadoop_have_no_obstacle() {
    for version in ["2.7.7", "2.10.2", "3.1.4", "3.5.0"] {
        let Survey { counts, root_owner, findings, .. } = survey(&sample(version)).unwrap();
        assert_eq!((findings.obstacles, root_owner), (vec![], "hdfs".to_owned()), "{version}");
        assert!(counts.snapshots > 0 && counts.open_files > 0, "{version}: {counts:?}");
        let codes: Vec<_> = findings.warnings.iter().map(|warning| warning.code).collect();
        assert_eq!(codes, ["LazyPersist", "CachePools"], "{version}");
    }
}

#[test]
fn only_tokens_that_do_not_carry_over_get_a_warning() {
    let Survey { counts, mut findings, .. } = survey(&sample("tokens")).unwrap();
    tokens::check_are_used(counts.tokens, true, &mut findings);
    let expected = "DelegationTokens 2 token 6 of ann@EXAMPLE.COM token 9 of ann@EXAMPLE.COM";
    assert_eq!(summary(&findings.warnings), [expected]);
    tokens::check_are_used(counts.tokens, false, &mut findings);
    assert_eq!(summary(&findings.warnings), [expected, "IgnoredTokens 6 "]);
}

#[test]
fn the_counts_are_those_of_the_namenode() {
    // The last image without snapshots, which the NameNode's counts would leave out.
    let image = &NameDirectory::open(&sample("3.5.0")).unwrap().images().unwrap()[2];
    let answers = std::fs::File::open(sample(&format!("3.5.0/answers-{}.tsv.gz", image.txid)));
    let answers = std::io::read_to_string(flate2::read::GzDecoder::new(answers.unwrap())).unwrap();
    let Survey { counts, findings, .. } = survey(&image.path).unwrap();
    let of_root = format!("\tdirectories={}\tfiles={}\t", counts.directories, counts.files);
    assert!(answers.lines().next().unwrap().contains(&of_root), "{of_root}");
    let count = |text| answers.matches(text).count() as u64;
    assert_eq!((counts.blocks, counts.open_files), (count("blk_"), count("open=true")));
    assert!(findings.warnings.iter().any(|warning| warning.code == "NoNameDirectory"));
}

#[test]
fn an_unfinalized_upgrade_stops_the_move_and_a_damaged_image_is_an_error() {
    let copy = copy_of("3.5.0", |_| true);
    let rollback = copy.path().join("current/fsimage_rollback_0000000000000000001");
    std::fs::write(&rollback, "").unwrap();
    assert_eq!(survey(copy.path()).unwrap().findings.obstacles[0].code, "RollingUpgrade");
    std::fs::remove_file(rollback).unwrap();
    std::fs::create_dir(copy.path().join("previous")).unwrap();
    assert_eq!(survey(copy.path()).unwrap().findings.obstacles[0].code, "UnfinalizedUpgrade");
    let image = NameDirectory::open(copy.path()).unwrap().newest_image().unwrap().path;
    let mut bytes = std::fs::read(&image).unwrap();
    bytes[100] ^= 1;
    std::fs::write(&image, bytes).unwrap();
    for path in [copy.path(), &image] {
        assert!(survey(path).unwrap_err().to_string().contains("its MD5 digest is"));
    }
}

#[test]
fn a_finding_shows_control_characters_and_what_it_leaves_out() {
    let finding =
        Finding { count: 3, ..Finding::new("Code", "Bad", "Fix it").of(["/a\n\u{1b}[2J"]) };
    let expected = "Code (3): Bad.\n    /a\\n\\u{1b}[2J\n    and 2 more\n  Remedy: Fix it.";
    assert_eq!(finding.to_string(), expected);
}
