//! Generates docs/reference/settings.md from the rows of the settings.

use metafs_namespace::Settings;
use metafs_namespace::settings::{Absence, Keeps, KeptField, ROWS, Row, kept_fields};
use serde_json::{Value, json};

pub(crate) fn markdown() -> String {
    let settings = table(["setting", "default", "format", "meaning"], ROWS.iter().map(setting));
    let fields =
        table(["setting", "in `spec`", "range", "if omitted"], ROWS.iter().filter_map(field));
    let kept = table(["field", "is kept", "value that ends its effect"], kept_fields().map(kept));
    let hdfs = table(["key of the NameNode", "in `spec`", "setting"], ROWS.iter().filter_map(hdfs));
    include_str!("settings.md")
        .replace("{settings}", &settings)
        .replace("{fields}", &fields)
        .replace("{kept}", &kept)
        .replace("{hdfs}", &hdfs)
}

fn table<const N: usize>(head: [&str; N], rows: impl Iterator<Item = [String; N]>) -> String {
    let lines = String::from_iter(rows.map(|cells| format!("| {} |\n", cells.join(" | "))));
    format!("| {} |\n{}|\n{lines}", head.join(" | "), "|---".repeat(N))
}

fn code(text: &str) -> String {
    format!("`{text}`")
}

fn setting(row: &Row) -> [String; 4] {
    let default = match &json!(Settings::default())[row.name] {
        Value::Null | Value::Array(_) | Value::Object(_) => "not set".into(),
        value => code(value.to_string().trim_matches('"')),
    };
    [code(row.name), default, row.format.to_string(), row.meaning.into()]
}

fn field(row: &Row) -> Option<[String; 4]> {
    let range = row.bounds.as_ref().map(|bounds| format!("{} to {}", bounds.start(), bounds.end()));
    let kept = if row.kept.is_some() { "kept, or else " } else { "" };
    let absence = match row.absence {
        Absence::Defaulted | Absence::Noted => "default",
        Absence::Inherited => "inherited",
        Absence::ResourceName => "the name of the resource",
        Absence::NotBackedUp if row.name == "backup" => "partly inherited",
        Absence::NotBackedUp => "not backed up",
    };
    Some([code(row.name), code(row.path?), range.unwrap_or_default(), format!("{kept}{absence}")])
}

fn kept(field: KeptField) -> [String; 3] {
    let when = match field.keeps {
        Keeps::Above(limit) => &format!("if above {limit}"),
        Keeps::False => "if false",
        Keeps::NotEmpty => "unless empty",
        Keeps::Enabled => "if enabled",
        Keeps::NotDisabled => "unless its mode is `Disabled`",
    };
    [format!("`spec.{}`", field.path), when.into(), code(field.ended_by)]
}

fn hdfs(row: &Row) -> Option<[String; 3]> {
    Some([code(row.hdfs?.key), row.path.map(code).unwrap_or_default(), code(row.name)])
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_manual_has_the_tables_of_the_rows() {
        let page = std::fs::read_to_string("../docs/reference/settings.md").unwrap();
        assert!(page == super::markdown(), "run manifests/check.sh --write");
    }
}
