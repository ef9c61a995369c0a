//! Maps principals to users, by the rules of `hadoop.security.auth_to_local`.
//!
//! `DEFAULT` gives the first part of a principal of the default realm. The rule
//! `RULE:[n:format](filter)s/from/to/g/L` applies to a principal with `n` parts. It fills in the
//! format, where `$0` is the realm. If the filter matches all of that, the rule replaces `from`.
//! All after the format is optional: `g` replaces each match, and `L` gives lower case. The first
//! rule that applies decides.

use regex::{Captures, Regex};

/// Maximum bytes of a principal.
const MAX_PRINCIPAL: usize = 1024;

/// An invalid rule, or a principal without a user.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct NameError(String);

#[derive(Clone, Debug)]
pub struct AuthToLocal {
    rules: Vec<Rule>,
    default_realm: String,
}

#[derive(Clone, Debug)]
enum Rule {
    Default,
    Custom {
        parts: usize,
        format: Template,
        filter: Option<Regex>,
        substitution: Option<Substitution>,
        lower_case: bool,
    },
}

#[derive(Clone, Debug)]
struct Substitution {
    from: Regex,
    to: Template,
    all: bool,
}

/// A text with references such as `$1`.
#[derive(Clone, Debug)]
struct Template(Vec<Piece>);

#[derive(Clone, Copy, Debug)]
enum Piece {
    Literal(char),
    Reference(usize),
}

impl AuthToLocal {
    /// Parses the rules. An entry may have several, with white space between them.
    pub fn new(entries: &[String], default_realm: &str) -> Result<Self, NameError> {
        let mut rules = Vec::new();
        for entry in entries {
            let mut rest = entry.trim();
            while let Some(line) = rest.lines().next() {
                let invalid = |cause| NameError(format!("the rule {line:?} is invalid: {cause}"));
                rules.push(Rule::take(&mut rest).map_err(invalid)?);
                rest = rest.trim_start();
            }
        }
        Ok(Self { rules, default_realm: default_realm.to_owned() })
    }

    /// Returns the user of a principal. A name without host and realm is a user already.
    pub fn short_name(&self, principal: &str) -> Result<String, NameError> {
        if principal.len() > MAX_PRINCIPAL {
            return Err(NameError(format!("A Kerberos name has at most {MAX_PRINCIPAL} bytes")));
        }
        if is_simple(principal) {
            return Ok(principal.to_owned());
        }
        let (name, realm) = principal.split_once('@').unwrap_or_default();
        let values = Vec::from_iter([realm].into_iter().chain(name.splitn(2, '/')));
        // With a backslash, Kerberos splits the name at other places.
        if !values.iter().all(|value| is_simple(value)) || principal.contains('\\') {
            return Err(NameError(format!("Malformed Kerberos name: {principal:?}")));
        }
        let principal = principal.escape_debug();
        match self.rules.iter().find_map(|rule| rule.apply(&values, &self.default_realm)) {
            Some(user) if is_simple(&user) => Ok(user),
            Some(user) => Err(NameError(format!(
                "Non-simple name {user:?} after the auth_to_local rule for {principal}"
            ))),
            None => Err(NameError(format!("No rules applied to {principal}"))),
        }
    }
}

fn is_simple(name: &str) -> bool {
    !name.is_empty() && !name.contains(['/', '@'])
}

impl Rule {
    /// Removes the first rule from `rest`.
    fn take(rest: &mut &str) -> Result<Self, String> {
        if skip(rest, "DEFAULT") {
            // Hadoop accepts the flag here, and ignores it.
            take_lower_case(rest);
            return Ok(Self::Default);
        }
        if !skip(rest, "RULE:[") {
            return Err("it starts neither with DEFAULT nor with RULE:[".into());
        }
        let parts = until(rest, ':')?.parse().map_err(|_| "it has no number of parts")?;
        let format = Template::parse(until(rest, ']')?, parts)?;
        let filter = skip(rest, "(").then(|| regex(&format!("^(?:{})$", until(rest, ')')?)));
        let filter = filter.transpose()?;
        let substitution = skip(rest, "s/").then(|| Substitution::take(rest)).transpose()?;
        Ok(Self::Custom { parts, format, filter, substitution, lower_case: take_lower_case(rest) })
    }

    /// `values` has the realm, and then the one or two parts.
    fn apply(&self, values: &[&str], default_realm: &str) -> Option<String> {
        let Self::Custom { parts, format, filter, substitution, lower_case } = self else {
            return (values[0] == default_realm).then(|| values[1].to_owned());
        };
        let mut name = (*parts == values.len() - 1).then(|| format.fill(|index| values[index]))?;
        if filter.as_ref().is_some_and(|filter| !filter.is_match(&name)) {
            return None;
        }
        if let Some(Substitution { from, to, all }) = substitution {
            let to = |groups: &Captures<'_>| {
                to.fill(|index| groups.get(index).map_or("", |group| group.as_str()))
            };
            name = from.replacen(&name, if *all { 0 } else { 1 }, to).into_owned();
        }
        Some(if *lower_case { name.to_lowercase() } else { name })
    }
}

impl Substitution {
    fn take(rest: &mut &str) -> Result<Self, String> {
        let from = regex(until(rest, '/')?)?;
        let to = Template::parse(until(rest, '/')?, from.captures_len() - 1)?;
        Ok(Self { from, to, all: skip(rest, "g") })
    }
}

impl Template {
    /// `last` is the highest valid reference.
    fn parse(text: &str, last: usize) -> Result<Self, String> {
        let (mut pieces, mut chars) = (Vec::new(), text.chars());
        while let Some(next) = chars.next() {
            pieces.push(match next {
                '\\' => Piece::Literal(chars.next().ok_or("nothing follows a backslash")?),
                '$' => match chars.next().and_then(|digit| digit.to_digit(10)) {
                    Some(index) if index as usize <= last => Piece::Reference(index as usize),
                    _ => return Err(format!("a $ in {text:?} needs a digit from 0 to {last}")),
                },
                literal => Piece::Literal(literal),
            });
        }
        Ok(Self(pieces))
    }

    fn fill<'a>(&self, value: impl Fn(usize) -> &'a str) -> String {
        let mut text = String::new();
        for piece in &self.0 {
            match *piece {
                Piece::Literal(literal) => text.push(literal),
                Piece::Reference(index) => text.push_str(value(index)),
            }
        }
        text
    }
}

/// Compiles a pattern, which may have Java's `\Q...\E` around literal text.
fn regex(mut pattern: &str) -> Result<Regex, String> {
    let mut translated = String::new();
    while let Some((before, quoted)) = pattern.split_once(r"\Q") {
        let literal;
        (literal, pattern) = quoted.split_once(r"\E").unwrap_or((quoted, ""));
        translated.extend([before, &regex::escape(literal)]);
    }
    Regex::new(&(translated + pattern)).map_err(|error| error.to_string())
}

/// Removes `prefix`, and returns whether it was there.
fn skip(rest: &mut &str, prefix: &str) -> bool {
    rest.strip_prefix(prefix).map(|after| *rest = after).is_some()
}

/// Removes all up to and with `end`, and returns what was before it.
fn until<'a>(rest: &mut &'a str, end: char) -> Result<&'a str, String> {
    let before;
    (before, *rest) = rest.split_once(end).ok_or_else(|| format!("a {end} is missing"))?;
    Ok(before)
}

fn take_lower_case(rest: &mut &str) -> bool {
    skip(rest, "/");
    skip(rest, "L")
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn rules(text: &str) -> Result<AuthToLocal, NameError> {
        AuthToLocal::new(&[text.into()], "HOME")
    }

    #[test]
    fn the_first_rule_that_applies_decides() {
        let rules = rules(
            r"RULE:[2:$1@$0]([nd]n@HOME)s/.*/hdfs/
              RULE:[1:$1@$0](.*@\QAD.CORP\E$)s/@\QAD.CORP\E$///L
              RULE:[1:$0.$1](ALL\..*)s/\./_/g RULE:[1:$0.$1](ONE\..*)s/\./_/
              RULE:[2:$1;$2](.*;admin)s/(.*);(.*)/$2_$1\$/
              RULE:[1:$1@$0](raw@.*)
              DEFAULT",
        )
        .unwrap();
        for (principal, user) in [
            ("joe", "joe"),
            ("joe@HOME", "joe"),
            ("hive/host@HOME", "hive"),
            ("dn/host@HOME", "hdfs"),
            ("dn@HOME", "dn"),
            ("cdn/host@HOME", "cdn"),
            ("Joe@AD.CORP", "joe"),
            ("a.b@ALL", "ALL_a_b"),
            ("a.b@ONE", "ONE_a.b"),
            ("joe/admin@ANY", "admin_joe$"),
        ] {
            assert_eq!(rules.short_name(principal).as_deref(), Ok(user), "{principal}");
        }
        for (principal, cause) in [
            ("hdfs@OTHER", "No rules applied to hdfs@OTHER"),
            ("dn/host@HOME.OTHER", "No rules"),
            ("joe@ADxCORP", "No rules"),
            ("raw@HOME", "Non-simple"),
            ("hdfs/host", "Malformed"),
            ("hdfs/a/b@HOME", "Malformed"),
            ("hdfs@HOME@OTHER", "Malformed"),
            (r"joe\/admin@HOME", "Malformed"),
            ("@HOME", "Malformed"),
            ("", "Malformed"),
            (&"n".repeat(2000), "at most 1024"),
        ] {
            let error = rules.short_name(principal).unwrap_err();
            assert!(error.0.contains(cause), "{principal}: {error}");
        }
    }

    #[test]
    fn an_invalid_rule_is_named_with_its_mistake() {
        for (rule, cause) in [
            ("default", "starts neither"),
            ("RULE:[x:$1]", "number of parts"),
            ("RULE:[1:$2]", "from 0 to 1"),
            ("RULE:[1:$1](a", "a ) is missing"),
            ("RULE:[1:$1]([a)", "unclosed"),
            ("RULE:[1:$1]s/a/$1/", "from 0 to 0"),
        ] {
            let error = rules(&format!("DEFAULT\n{rule}")).unwrap_err().0;
            assert!(error.contains(rule) && error.contains(cause), "{error}");
        }
    }

    proptest! {
        #[test]
        fn random_rules_give_a_simple_name_or_an_error(
            text in r"RULE:\[[0-3]:(\$[0-2]|[@aä]){0,3}\](\(\.\*\))?",
            more in r"(s/[aä.*()]{0,2}/[$0@ä\\]{0,2}/)?[g/Lä]?",
            principal in "[aä]{0,2}(/[a/]{1,2})?(@[a@]{1,2})?",
        ) {
            let rules = rules(&(text + &more));
            if let Ok(user) = rules.and_then(|rules| rules.short_name(&principal)) {
                prop_assert!(is_simple(&user));
            }
        }
    }
}
