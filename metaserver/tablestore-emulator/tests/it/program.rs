//! The command line.

use std::process::Command;

#[test]
fn both_programs_read_the_file_in_both_variables() {
    let directory = tempfile::tempdir().unwrap();
    for program in
        [env!("CARGO_BIN_EXE_tablestore-emulator"), env!("CARGO_BIN_EXE_tablestore-local")]
    {
        for variable in ["TABLESTORE_EMULATOR_CONFIG", "TABLESTORE_LOCAL_CONFIG"] {
            let mut command = Command::new(program);
            command.env(variable, directory.path().join("missing.yaml"));
            // A program that ignores the variable ends too, because this is not a directory.
            let output = command.args(["--data-dir", program]).output().unwrap();
            let error = String::from_utf8_lossy(&output.stderr);
            assert!(error.contains("missing.yaml"), "{program} with {variable}: {error}");
        }
    }
}
