//! Compares the schema of the spec with the rows of the settings.

use metafs_namespace::Settings;
use metafs_namespace::settings::{Absence, Keeps, ROWS, kept_fields};
use serde_json::{Value, json};

fn spec_schema() -> Value {
    let mut crd = crate::definition::metadatacluster().unwrap();
    crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"].take()
}

fn field<'a>(spec: &'a Value, path: &str) -> &'a Value {
    let field = path.split('.').fold(spec, |parent, name| &parent["properties"][name]);
    assert!(field.is_object(), "spec.{path} is not in the schema");
    field
}

#[test]
fn each_row_has_the_name_of_its_setting_in_json() {
    let names = Vec::from_iter(ROWS.iter().map(|row| format!("`{}`", row.name))).join(", ");
    let error = serde_json::from_value::<Settings>(json!({ "?": 0 })).unwrap_err();
    assert_eq!(error.to_string(), format!("unknown field `?`, expected one of {names}"));
}

#[test]
fn each_copied_field_has_the_default_and_the_bounds_of_its_row() {
    let (spec, defaults) = (spec_schema(), json!(Settings::default()));
    for row in ROWS.iter() {
        let Some(field) = row.path.map(|path| field(&spec, path)) else { continue };
        if row.is_converted {
            continue;
        }
        let bounds = field["minimum"].as_u64().zip(field["maximum"].as_u64());
        assert_eq!(bounds.map(|(least, most)| least..=most), row.bounds, "{}", row.name);
        if row.absence != Absence::ResourceName {
            assert_eq!(field["default"], defaults[row.name], "{}", row.name);
        }
        let mut settings = defaults.clone();
        settings[row.name] = match field["type"].as_str().unwrap() {
            "boolean" => json!(true),
            "string" => field["enum"].get(0).cloned().unwrap_or(json!("a")),
            "object" => json!({}),
            "array" => json!([]),
            _ => json!(bounds.expect(row.name).1),
        };
        serde_json::from_value::<Settings>(settings).expect(row.name);
    }
}

#[test]
fn no_kept_or_inherited_field_has_a_default() {
    let spec = spec_schema();
    let inherited = ROWS.iter().filter(|row| row.absence == Absence::Inherited);
    for path in kept_fields().map(|kept| kept.path).chain(inherited.map(|row| row.path.unwrap())) {
        assert_eq!(field(&spec, path).get("default"), None, "{path}");
    }
}

#[test]
fn the_wait_for_a_raise_is_kept_above_its_default() {
    let kept = kept_fields().find(|kept| kept.path == "formatVersion.raiseAfterSeconds").unwrap();
    assert_eq!(kept.keeps, Keeps::Above(crate::FormatVersion::DEFAULT_RAISE_AFTER_SECONDS));
}

#[test]
fn each_field_in_a_section_of_settings_has_a_row() {
    let spec = spec_schema();
    for section in ["permissions", "limits", "defaults", "leases", "undelete", "events"] {
        for name in field(&spec, section)["properties"].as_object().unwrap().keys() {
            let path = format!("{section}.{name}");
            assert!(ROWS.iter().any(|row| row.path == Some(path.as_str())), "no row has {path}");
        }
    }
}
