//! Replaces `${key}`, `${env.NAME}`, `${env.NAME-default}` and `${env.NAME:-default}` in values.

use std::collections::BTreeMap;

/// Limit of replacements in one value. Hadoop has the same.
const MAX_REPLACEMENTS: usize = 20;

/// Limit of a value that has variables, bytes.
const MAX_LENGTH: usize = 4 << 20;

/// The variables with options for a NameNode's JVM. The later one wins.
const JAVA_OPTIONS: [&str; 3] = ["HADOOP_OPTS", "HADOOP_NAMENODE_OPTS", "HDFS_NAMENODE_OPTS"];

/// What a NameNode's process adds to the files.
#[derive(Clone, Default)]
pub struct Environment {
    variables: BTreeMap<String, String>,
    /// Java's system properties.
    properties: BTreeMap<String, String>,
    /// Whether the NameNode itself has reported the properties.
    are_reported: bool,
}

impl Environment {
    pub fn of_process() -> Self {
        let mut environment = Self::new(std::env::vars_os().filter_map(|(name, value)| {
            Some((name.into_string().ok()?, value.into_string().ok()?))
        }));
        // Containers often lack USER.
        environment.properties.entry("user.name".into()).or_insert_with(|| {
            let accounts = std::fs::read_to_string("/etc/passwd").unwrap_or_default();
            user_name(&accounts, rustix::process::getuid().as_raw()).to_owned()
        });
        environment
    }

    /// System properties come from the options `-D` in these variables, and from `USER` and `HOME`.
    pub fn new(variables: impl IntoIterator<Item = (String, String)>) -> Self {
        let variables: BTreeMap<_, _> = variables.into_iter().collect();
        let of_user = [("user.name", "USER"), ("user.home", "HOME")]
            .into_iter()
            .filter_map(|(property, name)| Some((property, variables.get(name)?.as_str())));
        let of_options = (JAVA_OPTIONS.iter().filter_map(|name| variables.get(*name)))
            .flat_map(|options| options.split_whitespace())
            .filter_map(|option| option.strip_prefix("-D")?.split_once('='));
        let properties = of_user.chain(of_options);
        let properties = properties.map(|(name, value)| (name.into(), value.into())).collect();
        Self { variables, properties, are_reported: false }
    }

    /// Replaces the system properties with those of the running NameNode.
    pub fn with_reported(self, properties: BTreeMap<String, String>) -> Self {
        Self { properties, are_reported: true, ..self }
    }

    pub(super) fn property(&self, name: &str) -> Option<&str> {
        self.properties.get(name).map(String::as_str)
    }

    /// `reference` is what follows `env.`.
    fn variable<'a>(&'a self, reference: &'a str) -> Option<&'a str> {
        let get = |name: &str| self.variables.get(name).map(String::as_str);
        let Some((name, default)) = reference.split_once('-') else { return get(reference) };
        let value = match name.strip_suffix(':') {
            Some(name) => get(name).filter(|value| !value.is_empty()),
            None => get(name),
        };
        Some(value.unwrap_or(default))
    }
}

/// The name of `uid` in the text of `/etc/passwd`. As in Java, a user without an account is `?`.
pub(super) fn user_name(accounts: &str, uid: u32) -> &str {
    let uid = uid.to_string();
    let own = accounts.lines().find(|line| line.split(':').nth(2) == Some(uid.as_str()));
    own.and_then(|line| line.split(':').next()).unwrap_or("?")
}

pub struct Expanded {
    pub text: String,
    /// The variables that the environment has decided.
    pub from_environment: Vec<String>,
}

/// Replaces the variables in `text`. `written` returns the value of a key.
///
/// Hadoop leaves a variable without a value in place. Here it is an error, because the NameNode's
/// process probably has a value that this one lacks.
pub fn expand<'a>(
    text: &str,
    environment: &Environment,
    written: impl Fn(&str) -> Option<&'a str>,
) -> Result<Expanded, String> {
    let (mut text, mut from_environment) = (text.to_owned(), Vec::new());
    for _ in 0..MAX_REPLACEMENTS {
        let Some((before, name, after)) = first_variable(&text) else {
            return Ok(Expanded { text, from_environment });
        };
        let outside = match name.strip_prefix("env.") {
            Some(reference) => environment.variable(reference),
            None => environment.properties.get(name).map(String::as_str),
        };
        if name.starts_with("env.") || !environment.are_reported {
            from_environment.extend(outside.map(|_| without_default(name).to_owned()));
        }
        let value = outside.or_else(|| written(name)).ok_or_else(|| unbound(name))?;
        if text.len() + value.len() > MAX_LENGTH {
            return Err(format!("has more than {} MiB with its variables", MAX_LENGTH >> 20));
        }
        text = [before, value, after].concat();
    }
    Err(format!("has variables that form a loop, or {MAX_REPLACEMENTS} or more of them"))
}

/// Splits at the first `${name}`. A name has no `$` and no space, so inner variables come first.
fn first_variable(text: &str) -> Option<(&str, &str, &str)> {
    text.match_indices("${").find_map(|(start, _)| {
        let rest = &text[start + 2..];
        let (name, after) = rest.split_at(rest.find(['}', '$', ' '])?);
        let after = after.strip_prefix('}').filter(|_| !name.is_empty())?;
        Some((&text[..start], name, after))
    })
}

fn without_default(name: &str) -> &str {
    match name.split_once('-') {
        Some((name, _)) if name.starts_with("env.") => name.trim_end_matches(':'),
        _ => name,
    }
}

fn unbound(name: &str) -> String {
    let remedy = match name.strip_prefix("env.") {
        Some(variable) => format!("Export {variable:.100}"),
        None => format!("Add -D{name:.100}=VALUE to HDFS_NAMENODE_OPTS"),
    };
    format!("uses ${{{name:.100}}}, which has no value here. {remedy}, as the NameNode has it")
}
