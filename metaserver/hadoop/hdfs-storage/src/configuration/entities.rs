//! Finds the entities of a DTD before the parser runs.
//!
//! The parser's own support of external entities misreads references within them, so their files
//! are inserted first. The parser also stops only loops, and not a large entity that is used often.

use std::collections::BTreeMap;

/// Limit of the levels of entities within entities. The parser has the same.
const MAX_DEPTH: usize = 10;

/// Limit of declarations in a file.
const MAX_ENTITIES: usize = 1000;

/// A declaration `<!ENTITY ...>`.
pub struct Entity<'a> {
    pub name: &'a str,
    /// The replacement text, or the URI of an external entity.
    pub literal: &'a str,
    pub is_external: bool,
}

/// The texts of external entities by name, or why they cannot be read.
pub type External<'a> = BTreeMap<&'a str, Result<String, String>>;

/// The positions after each `mark` that is in no comment and no CDATA section.
fn outside_comments<'a>(text: &'a str, mark: &'a str) -> impl Iterator<Item = usize> + 'a {
    let mut skipped_to = 0;
    text.match_indices(['<', '&']).filter_map(move |(at, _)| {
        let rest = (at >= skipped_to).then_some(&text[at..])?;
        for (start, end) in [("<!--", "-->"), ("<![CDATA[", "]]>")] {
            if let Some(inner) = rest.strip_prefix(start) {
                skipped_to = inner.find(end).map_or(text.len(), |length| at + start.len() + length);
            }
        }
        rest.starts_with(mark).then_some(at + mark.len())
    })
}

/// Replaces the references to external entities. [`spend`] must have ruled out a loop.
pub fn insert(text: &str, external: &External<'_>) -> Result<String, String> {
    let (mut result, mut copied_to) = (String::new(), 0);
    for start in outside_comments(text, "&") {
        let end = text[start..].find([';', '&']).map_or(text.len(), |length| start + length);
        if let Some(content) =
            external.get(&text[start..end]).filter(|_| text[end..].starts_with(';'))
        {
            let content = content.as_deref().map_err(String::clone)?;
            let declaration = content.strip_prefix("<?xml ").and_then(|rest| rest.split_once("?>"));
            result += &text[copied_to..start - 1];
            result += &insert(declaration.map_or(content, |(_, rest)| rest), external)?;
            copied_to = end + 1;
        }
    }
    Ok(result + &text[copied_to..])
}

/// Returns the declarations in `text`.
pub fn declared(text: &str) -> Result<Vec<Entity<'_>>, String> {
    let starts: Vec<_> = outside_comments(text, "<!ENTITY").take(MAX_ENTITIES + 1).collect();
    if starts.len() > MAX_ENTITIES {
        return Err(format!("it declares more than {MAX_ENTITIES} entities"));
    }
    Ok(starts.into_iter().filter_map(|after| parse(&text[after..])).collect())
}

fn parse(declaration: &str) -> Option<Entity<'_>> {
    let (name, rest) = declaration.trim_start().split_once(char::is_whitespace)?;
    let rest = rest.trim_start();
    let external = match rest.strip_prefix("PUBLIC") {
        Some(ids) => Some(quoted(ids)?.1),
        None => rest.strip_prefix("SYSTEM"),
    };
    let (literal, _) = quoted(external.unwrap_or(rest))?;
    Some(Entity { name, literal, is_external: external.is_some() })
}

/// Splits into the text between the first quotes, and what follows them.
fn quoted(text: &str) -> Option<(&str, &str)> {
    let text = text.trim_start();
    let quote = text.chars().next().filter(|first| matches!(first, '"' | '\''))?;
    text[1..].split_once(quote)
}

/// Takes from `budget` the size that `text` has with its entities, which are pairs of a name and a
/// replacement. `None`: the budget is too small, or there is a loop.
pub fn spend(text: &str, entities: &[(&str, &str)], budget: &mut usize) -> Option<()> {
    spend_at(0, text, entities, budget)
}

fn spend_at(depth: usize, text: &str, entities: &[(&str, &str)], budget: &mut usize) -> Option<()> {
    // The search for each reference counts too, so that the budget also limits the time.
    let references = text.split('&').skip(1).filter_map(|rest| rest.split_once(';'));
    *budget = budget.checked_sub(text.len()).filter(|_| depth <= MAX_DEPTH)?;
    for (name, _) in references {
        *budget = budget.checked_sub(entities.len())?;
        for (_, replacement) in entities.iter().filter(|(declared, _)| *declared == name) {
            spend_at(depth + 1, replacement, entities, budget)?;
        }
    }
    Some(())
}
