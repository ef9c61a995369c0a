//! Answers `/jmx?qry=PATTERN` and `/jmx?get=PATTERN::ATTRIBUTE`, as Hadoop's `JMXJsonServlet` does.
//!
//! The JSON has its layout too, because scripts search it for lines like `"State" : "active"`.

use axum::http::StatusCode;
use serde_json::{Value, json};

use crate::beans;
use crate::facts::Facts;
use crate::object_name::Pattern;

pub fn answer(facts: &Facts, qry: Option<&str>, get: Option<&str>) -> (StatusCode, String) {
    let (pattern, attribute) = match get.map(|get| Vec::from_iter(get.split("::"))).as_deref() {
        None => (qry.unwrap_or_default(), None),
        Some(&[pattern, attribute]) if !attribute.is_empty() => (pattern, Some(attribute)),
        Some(_) => return bad_request("The parameter get must be BEAN::ATTRIBUTE."),
    };
    let pattern = match Pattern::parse(pattern) {
        Ok(pattern) => pattern,
        Err(reason) => return bad_request(&format!("The name of the bean is invalid: {reason}.")),
    };
    let (mut status, mut objects) = (StatusCode::OK, Vec::new());
    for bean in beans::all(facts) {
        if !pattern.matches("Hadoop", &[("service", "NameNode"), ("name", &bean.name)]) {
            continue;
        }
        let mut lines = vec![
            line("name", &json!(format!("Hadoop:service=NameNode,name={}", bean.name))),
            line("modelerType", &json!(bean.modeler_type)),
        ];
        let parts = (bean.attributes)(facts);
        let mut known =
            parts.iter().filter_map(Value::as_object).flatten().filter(|(_, v)| !v.is_null());
        match attribute.map(|wanted| (wanted, known.find(|(name, _)| *name == wanted))) {
            None => lines.extend(known.map(|(name, value)| line(name, value))),
            Some((name, Some((_, value)))) => lines.push(line(name, value)),
            Some((name, None)) => {
                status = StatusCode::NOT_FOUND;
                lines.extend(error(&format!("No attribute with name {name} was found.")));
            }
        }
        objects.push(format!(" {{\n    {}\n  }}", lines.join(",\n    ")));
        if status != StatusCode::OK {
            break;
        }
    }
    (status, format!("{{\n  \"beans\" : [{} ]\n}}", objects.join(",")))
}

fn line(name: &str, value: &Value) -> String {
    format!("{} : {value}", json!(name))
}

fn error(message: &str) -> [String; 2] {
    [line("result", &json!("ERROR")), line("message", &json!(message))]
}

fn bad_request(message: &str) -> (StatusCode, String) {
    (StatusCode::BAD_REQUEST, format!("{{\n  {}\n}}", error(message).join(",\n  ")))
}
