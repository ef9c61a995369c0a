//! Generates the reference of the resource, docs/reference/resource.md, from the same schema as the
//! definition. So the two cannot differ.

use std::fmt::Write as _;

use serde_json::Value;

use crate::definition::{DefinitionError, metadatacluster};

/// These texts are copied into docs/reference/resource.md, so their links start from there.
const INTRODUCTION: &str = include_str!("introduction.md");
const OBJECTS: &str = include_str!("objects.md");

/// Returns the reference as Markdown.
///
/// # Errors
/// [`DefinitionError::Json`]
pub fn metadatacluster_markdown() -> Result<String, DefinitionError> {
    let crd = metadatacluster()?;
    let mut out = INTRODUCTION.to_owned();
    for (title, part) in [("Spec", "spec"), ("Status", "status")] {
        let _ = write!(
            out,
            "\n## {title}\n\n| field | type | default | meaning |\n|---|---|---|---|\n"
        );
        let path = format!("/spec/versions/0/schema/openAPIV3Schema/properties/{part}");
        if let Some(schema) = crd.pointer(&path) {
            write_rows(&mut out, "", schema);
        }
    }
    out.push_str(
        "\n## Rules\n\nThe API server checks the type and the range of each field, and these rules:\n\n",
    );
    let mut messages = Vec::new();
    if let Some(schema) = crd.pointer("/spec/versions/0/schema/openAPIV3Schema") {
        collect_messages(schema, &mut messages);
    }
    for message in messages {
        let _ = writeln!(out, "- {message}");
    }
    out.push_str(OBJECTS);
    Ok(out)
}

fn write_rows(out: &mut String, prefix: &str, schema: &Value) {
    for (name, field) in schema.get("properties").and_then(Value::as_object).into_iter().flatten() {
        let path = format!("{prefix}{name}");
        // The fields of Kubernetes' types have no description.
        let Some(text) = field["description"].as_str() else { continue };
        let text = text.replace("\n\n", " ").replace('\n', " ").replace('|', "\\|");
        let default = match field.get("default") {
            // The reference lists the defaults of an object's fields instead.
            None | Some(Value::Object(_)) => String::new(),
            Some(value) => format!("`{}`", value.to_string().trim_matches('"')),
        };
        let _ = writeln!(out, "| `{path}` | {} | {default} | {text} |", type_name(field));
        write_rows(out, &format!("{path}."), field);
        if let Some(items) = field.get("items") {
            write_rows(out, &format!("{path}[]."), items);
        }
    }
}

fn type_name(field: &Value) -> String {
    if let Some(values) = field.get("enum").and_then(Value::as_array) {
        let values: Vec<_> =
            values.iter().filter_map(Value::as_str).map(|v| format!("`{v}`")).collect();
        return values.join(", ");
    }
    let name = field.get("type").and_then(Value::as_str).unwrap_or("quantity");
    match (
        field.get("minimum").and_then(Value::as_i64),
        field.get("maximum").and_then(Value::as_i64),
    ) {
        (Some(minimum), Some(maximum)) => format!("{name}, {minimum} to {maximum}"),
        (Some(minimum), None) => format!("{name}, from {minimum}"),
        _ => name.to_owned(),
    }
}

fn collect_messages(schema: &Value, messages: &mut Vec<String>) {
    for rule in
        schema.get("x-kubernetes-validations").and_then(Value::as_array).into_iter().flatten()
    {
        if let Some(message) = rule.get("message").and_then(Value::as_str) {
            messages.push(message.to_owned());
        }
    }
    for (_, property) in schema.get("properties").and_then(Value::as_object).into_iter().flatten() {
        collect_messages(property, messages);
    }
    for key in ["items", "additionalProperties"] {
        if let Some(schema) = schema.get(key) {
            collect_messages(schema, messages);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reference_lists_fields_defaults_and_rules() {
        let text = metadatacluster_markdown().unwrap();
        assert!(text.contains("| `replicas` | integer, 1 to 9 | `3` |"), "{text}");
        assert!(text.contains("| `storage.size` |"));
        assert!(text.contains("spec.nameservice is part of clients' URIs"));
        assert!(text.contains(crate::RESTORE_ROLES_ANNOTATION));
        assert!(text.contains("| `tablestore.mode` | `Disabled`, `AsyncUpload`, `Recovery` |"));
        assert!(text.contains("can be Recovery only from the creation"));
        for field in ["nodeAffinity", "matchExpressions", "lastTransitionTime"] {
            assert!(!text.contains(field), "{field} is a field of a Kubernetes type");
        }
    }

    #[test]
    fn each_rule_names_its_field() {
        let mut messages = Vec::new();
        let versions = &metadatacluster().unwrap()["spec"]["versions"];
        collect_messages(&versions[0]["schema"]["openAPIV3Schema"], &mut messages);
        assert!(!messages.is_empty());
        for message in messages {
            assert!(message.contains("spec.") || message.contains("metadata."), "{message}");
        }
    }
}
