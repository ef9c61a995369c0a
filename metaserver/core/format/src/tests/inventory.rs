//! Compares the definitions of all stored and sent forms with those that `forms/` records.
//!
//! `forms/N.txt` has what format N added: a line for each head, variant, field of a tail and tag.
//! The test reads the sources, so a new type cannot be forgotten.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use quote::ToTokens;
use syn::parse::ParseStream;
use syn::{Attribute, Expr, Field, Fields, Ident, Item, LitInt, LitStr, Token};
use xxhash_rust::xxh3::xxh3_64;

use crate::Format;

/// The sources with forms, below `metaserver/`.
const SOURCES: [&str; 6] = [
    "core/policies/src",
    "core/namespace/src",
    "core/consensus/src",
    "core/store/src",
    "backup/backup/src",
    "features/backup/src",
];

/// Their values are only in memory.
const EXEMPT: [&str; 4] = ["tests", "tests.rs", "testing", "store/src/cache"];

fn text(tokens: &impl ToTokens) -> String {
    tokens.to_token_stream().to_string().split_whitespace().collect()
}

/// The attributes with this name, as one text.
fn attributes(all: &[Attribute], name: &str) -> String {
    all.iter().filter(|attribute| attribute.path().is_ident(name)).map(text).collect()
}

fn is_form(all: &[Attribute]) -> bool {
    attributes(all, "derive").contains("Serialize")
}

/// The fields of the head, and those that it leaves out.
fn split(fields: &Fields) -> (String, Vec<String>) {
    let (mut head, mut others) = (Vec::new(), Vec::new());
    for field in fields {
        let serde = attributes(&field.attrs, "serde");
        let name = field.ident.iter().map(|name| format!("{name}: ")).collect::<String>();
        if serde.contains("(skip)") || serde.contains("in_text_only") {
            others.push(format!("{name}{}", text(&field.ty)));
        } else {
            head.push(format!("{serde}{name}{}", text(&field.ty)));
        }
    }
    (head.join(", "), others)
}

fn describe_fields(name: &str, fields: &Fields) -> Vec<String> {
    let (head, others) = split(fields);
    let others = others.into_iter().map(|field| format!("{name} + {field}"));
    others.chain([format!("{name} ({head})")]).collect()
}

/// Reads the rows of one section of `settings!`. `start` reads what the stored form depends on.
fn setting_rows<T>(
    input: ParseStream,
    start: fn(ParseStream) -> syn::Result<T>,
) -> syn::Result<Vec<T>> {
    let section;
    input.parse::<Ident>()?;
    syn::braced!(section in input);
    let mut rows = Vec::new();
    while !section.is_empty() {
        section.call(Attribute::parse_outer)?;
        rows.push(start(&section)?);
        while section.parse::<Option<Token![,]>>()?.is_some() {
            section.parse::<Expr>()?;
        }
        section.parse::<Token![;]>()?;
    }
    Ok(rows)
}

/// The lines of the struct, the `form!` and the features that `settings!` defines.
fn describe_settings(input: ParseStream) -> syn::Result<Vec<String>> {
    let head = setting_rows(input, |row| {
        let field = row.call(Field::parse_named)?;
        Ok(format!("{}: {}", text(&field.ident), text(&field.ty)))
    })?;
    let tail = setting_rows(input, |row| {
        let (tag, _): (LitInt, Token![=>]) = (row.parse()?, row.parse()?);
        let field = row.call(Field::parse_named)?;
        let _: (Token![,], LitStr, Token![,]) = (row.parse()?, row.parse()?, row.parse()?);
        let (_since, feature): (Ident, Ident) = (row.parse()?, row.parse()?);
        let name = text(&field.ident);
        let mut lines = vec![
            format!("Settings + {name}: {}", text(&field.ty)),
            format!("Settings tail {tag} => {name} since {feature}"),
        ];
        if row.parse::<Option<Token![=]>>()?.is_some() {
            lines.push(format!("{feature} needs Format::{}", row.parse::<Ident>()?));
        }
        Ok(lines)
    })?;
    Ok(tail.into_iter().flatten().chain([format!("Settings ({})", head.join(", "))]).collect())
}

fn describe(item: &Item) -> Vec<String> {
    match item {
        Item::Struct(item) if is_form(&item.attrs) => {
            describe_fields(&item.ident.to_string(), &item.fields)
        }
        Item::Enum(item) if is_form(&item.attrs) => (item.variants.iter().enumerate())
            .flat_map(|(at, variant)| {
                let name = format!("{} {at:02} {}", item.ident, variant.ident);
                describe_fields(&name, &variant.fields)
            })
            .collect(),
        Item::Const(item) if text(&item.ty) == "Feature" => {
            let feature = text(&item.expr);
            let format = feature.split(['{', ',', '}']).find(|part| part.starts_with("format:"));
            vec![format!("{} needs {}", item.ident, format.unwrap().trim_start_matches("format:"))]
        }
        // It grows with the tables, which have lines of their own.
        Item::Const(item) if item.ident == "LAST" => Vec::new(),
        // Bytes are tags and keys.
        Item::Const(item) if text(&item.ty).contains("u8") => {
            vec![format!("{} = {}", item.ident, text(&item.expr))]
        }
        Item::Macro(item) if item.mac.path.is_ident("form") => {
            let all = item.mac.tokens.to_string();
            let mut parts = all.split(['{', '}']).map(str::trim);
            let (name, tail) = (parts.next().unwrap(), parts.next().unwrap_or_default());
            let fields = tail.split_terminator(',');
            fields.map(|field| format!("{name} tail {}", field.trim())).collect()
        }
        Item::Macro(item) if item.mac.path.is_ident("kinds") => {
            let all = item.mac.tokens.to_string();
            let words: Vec<_> = all.split([' ', ',']).collect();
            let is_key = |word: &str| word.starts_with("0x") || word.starts_with("b\"");
            let keys = words.windows(3).filter(|words| words[1] == "=" && is_key(words[2]));
            keys.map(|words| words.join(" ")).collect()
        }
        Item::Macro(item) if item.mac.path.is_ident("settings") => {
            item.mac.parse_body_with(describe_settings).unwrap()
        }
        Item::Mod(item) if !attributes(&item.attrs, "cfg").contains("test") => {
            item.content.iter().flat_map(|(_, items)| items).flat_map(describe).collect()
        }
        _ => Vec::new(),
    }
}

fn describe_sources(path: &Path) -> Vec<String> {
    if EXEMPT.iter().any(|exempt| path.ends_with(exempt)) {
        Vec::new()
    } else if path.extension().is_some_and(|extension| extension == "rs") {
        let file = syn::parse_file(&fs::read_to_string(path).unwrap()).unwrap();
        file.items.iter().flat_map(describe).collect()
    } else if path.is_file() {
        Vec::new()
    } else {
        let entries = fs::read_dir(path).unwrap();
        entries.flat_map(|entry| describe_sources(&entry.unwrap().path())).collect()
    }
}

fn present() -> BTreeSet<String> {
    // Cargo runs tests in the directory of their crate.

    SOURCES.iter().flat_map(|dir| describe_sources(&Path::new("../..").join(dir))).collect()
}

#[test]
fn no_stored_or_sent_form_changes_without_a_format_version() {
    let present = present();
    let mut recorded = BTreeSet::new();
    for format in Format::V3.0..=Format::NEWEST.0 {
        let lines = fs::read_to_string(format!("forms/{format}.txt")).unwrap();
        recorded.extend(lines.lines().map(str::to_owned));
    }
    let lost: Vec<_> = recorded.difference(&present).map(String::as_str).collect();
    let new: Vec<_> = present.difference(&recorded).map(String::as_str).collect();
    assert!(
        lost.is_empty() && new.is_empty(),
        "These forms have changed, but old bytes must keep their meaning:\n{}\n\n\
         These are new. Add them to the file in forms/ of a format that is not released:\n{}\n",
        lost.join("\n"),
        new.join("\n"),
    );
}

/// The [`digest`] of `forms/N.txt` for each released format. A release adds its own.
const RELEASED: [(Format, u64); 4] = [
    (Format::V3, 1129237086277111318),
    (Format::V4, 8838783740183413831),
    (Format::V5, 7874524903834543556),
    (Format::V6, 8703083486469794786),
];

/// Hashes the lines without the names of our types, variants and constants, which may be renamed.
fn digest(lines: &str) -> u64 {
    const KEPT: [&str; 6] = ["Option", "Vec", "BTreeMap", "BTreeSet", "String", "Bytes"];
    let is_in_name = |c: char| c.is_alphanumeric() || c == '_';
    let without_names = |line: &str| {
        let mut shape = String::new();
        for part in line.split_inclusive(|c| !is_in_name(c)) {
            let word = part.trim_end_matches(|c| !is_in_name(c));
            // The short words are formats, such as V6.
            let is_name = word.starts_with(char::is_uppercase) && word.len() > 2;
            shape += if is_name && !KEPT.contains(&word) { &part[word.len()..] } else { part };
        }
        shape
    };
    let mut shapes = Vec::from_iter(lines.lines().map(without_names));
    shapes.sort();
    xxh3_64(shapes.join("\n").as_bytes())
}

#[test]
fn the_forms_of_a_released_format_stay_as_they_are() {
    let found = RELEASED.map(|(format, _)| {
        let lines = fs::read_to_string(format!("forms/{format}.txt")).unwrap();
        (format, digest(&lines))
    });
    assert_eq!(found, RELEASED, "a new or changed form needs a new format; see CONTRIBUTING.md");
}

#[test]
fn the_digest_of_forms_ignores_only_order_and_renamed_types() {
    let recorded = digest("Piece (start: u64)\nLine (pieces: Vec<Piece>)");
    assert_eq!(digest("Line (pieces: Vec<Part>)\nPart (start: u64)"), recorded);
    for changed in [
        "Piece (start: u32)\nLine (pieces: Vec<Piece>)",
        "Piece (start: u64)\nLine (pieces: Option<Piece>)",
        "Piece (start: u64)\nLine (pieces: Vec<Piece>)\nLine + end: u64",
    ] {
        assert_ne!(digest(changed), recorded, "{changed}");
    }
}

/// The variants whose `impl Form` writes a tail, or passes that of their content on.
const VARIANTS_WITH_TAIL: [&str; 17] = [
    "BlockOp 02 SetSettings",
    "Body 00 File",
    "Body 01 Directory",
    "Body 02 BlockFile",
    "Event 00 Create",
    "Mutation 02 Create",
    "Mutation 03 Append",
    "Mutation 32 AppendNewBlock",
    "Op 00 Client",
    "Op 01 SetSettings",
    "Op 05 AtMostOnce",
    "Op 09 RecordUpload",
    "Op 10 RemoveSubtree",
    "Op 14 CreateBlockPool",
    "Op 15 Blocks",
    "Op 25 Follow",
    "Reply 02 Opened",
];

/// Finds the fields that compile, but would be lost: no tail lists them, or the value around them.
fn lost_fields(lines: &BTreeSet<String>) -> Vec<String> {
    let tails: Vec<_> = lines.iter().filter_map(|line| line.split_once(" tail ")).collect();
    let grown: BTreeSet<&str> = (tails.iter().map(|(owner, _)| *owner))
        .chain(VARIANTS_WITH_TAIL.iter().filter_map(|variant| variant.split(' ').next()))
        .collect();
    let has_tail =
        |field: &&str| field.split(|c: char| !c.is_alphanumeric()).any(|name| grown.contains(name));
    let is_listed = |owner: &str, field: &str| {
        let name = field.split(':').next();
        VARIANTS_WITH_TAIL.contains(&owner)
            || tails.iter().any(|(of, entry)| *of == owner && entry.split(' ').nth(2) == name)
    };
    let heads = lines.iter().filter_map(|line| line.split_once(" ("));
    let nested = heads.flat_map(|(owner, head)| {
        head.trim_end_matches(')').split(", ").filter(has_tail).map(move |field| (owner, field))
    });
    (lines.iter().filter_map(|line| line.split_once(" + ")).chain(nested))
        // A cell that is filled on first use is derived from the other fields.
        .filter(|(_, field)| !field.contains("OnceLock<"))
        .filter(|(owner, field)| !is_listed(owner, field))
        .map(|(owner, field)| format!("{owner}: {field}"))
        .collect()
}

#[test]
fn every_added_field_reaches_the_bytes_of_all_values_around_it() {
    let mut lines = present();
    assert_eq!(lost_fields(&lines), [""; 0], "list these in the tail of their type");
    lines.extend(["Lease + note: u8", "Recovery tail 1 => note since NOTE"].map(str::to_owned));
    assert_eq!(lost_fields(&lines), ["Lease: note: u8", "FileBlock: recovery: Option<Recovery>"]);
}
