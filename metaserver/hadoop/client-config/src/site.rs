//! Writes Hadoop's configuration files.

use std::fmt::Write as _;

use metafs_types::markup::escape;

/// An element of a site file.
pub enum Line {
    Property(String, String),
    Comment(&'static str),
}

pub fn property(name: impl Into<String>, value: impl Into<String>) -> Line {
    Line::Property(name.into(), value.into())
}

pub fn site(lines: &[Line]) -> String {
    let mut xml = String::from("<?xml version=\"1.0\"?>\n<configuration>\n");
    for line in lines {
        // Writing to a String cannot fail.
        let _ = match line {
            Line::Property(name, value) => writeln!(
                xml,
                "  <property><name>{}</name><value>{}</value></property>",
                escape(name),
                escape(value)
            ),
            Line::Comment(text) => writeln!(xml, "  <!-- {} -->", escape(text)),
        };
    }
    xml.push_str("</configuration>\n");
    xml
}
