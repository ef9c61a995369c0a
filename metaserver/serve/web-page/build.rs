//! Writes the table of the files that the program includes: the page, and the runbooks.

use std::path::PathBuf;
use std::{env, fs, io};

fn main() -> io::Result<()> {
    let mut rows = Vec::new();
    for (dir, prefix) in [("assets", ""), ("../../../docs/runbooks", "runbooks/")] {
        println!("cargo::rerun-if-changed={dir}");
        add_files(dir, prefix, &mut rows)?;
    }
    rows.sort();
    let out = PathBuf::from(env::var("OUT_DIR").map_err(io::Error::other)?);
    fs::write(out.join("files.rs"), format!("&[{}]", rows.join(",\n")))
}

fn add_files(dir: &str, prefix: &str, rows: &mut Vec<String>) -> io::Result<()> {
    for entry in fs::read_dir(dir).map_err(|error| io::Error::other(format!("{dir}: {error}")))? {
        let entry = entry?;
        let file = entry.file_name().display().to_string();
        let (path, name) = (format!("{dir}/{file}"), format!("{prefix}{file}"));
        if entry.file_type()?.is_dir() {
            add_files(&path, &format!("{name}/"), rows)?;
        } else if !file.starts_with('.') {
            let place = format!(r#"concat!(env!("CARGO_MANIFEST_DIR"), "/", {path:?})"#);
            rows.push(format!("({name:?}, include_bytes!({place}))"));
        }
    }
    Ok(())
}
