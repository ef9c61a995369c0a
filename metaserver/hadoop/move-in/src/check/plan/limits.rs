//! Translates the keys that are numbers: defaults of files, limits, times and the trash.

use std::ops::RangeInclusive;
use std::time::Duration;

use metafs_hdfs_storage::configuration::{Configuration, Error};
use metafs_namespace::Settings;
use metafs_namespace::settings::{HdfsProperty, ROWS, Row, Syntax};

use super::Field::{self, Security, Setting};
use super::Plan;
use crate::check::finding::Finding;

const YEAR_SECONDS: u64 = 365 * 24 * 3600;
const SECOND: Duration = Duration::from_secs(1);
const MILLISECOND: Duration = Duration::from_millis(1);

/// How a value becomes the number of its field.
#[derive(Clone, Copy)]
enum Form {
    Count,
    /// Bytes, where 0 means no limit.
    Limit,
    Size,
    /// The unit of a value without a suffix, and that of the field.
    Time(Duration, Duration),
    /// Minutes, which can have a fraction.
    Minutes,
}

pub(in crate::check) struct Number {
    key: &'static str,
    form: Form,
    pub field: Field,
    /// That of the resource. Standalone servers get the same, so that they can move later.
    pub range: RangeInclusive<u64>,
}

const fn number(key: &'static str, form: Form, field: Field, range: RangeInclusive<u64>) -> Number {
    Number { key, form, field, range }
}

const fn seconds(key: &'static str, unit: Duration, path: &'static str) -> Number {
    number(key, Form::Time(unit, SECOND), Security(path), 1..=YEAR_SECONDS)
}

/// The settings that are numbers in HDFS.
pub(in crate::check) fn of_namespace() -> Vec<Number> {
    ROWS.iter().filter_map(of_row).collect()
}

fn of_row(row: &'static Row) -> Option<Number> {
    let HdfsProperty { key, syntax } = row.hdfs?;
    let form = match syntax {
        Syntax::Count => Form::Count,
        Syntax::Limit => Form::Limit,
        Syntax::Size => Form::Size,
        Syntax::Milliseconds => Form::Time(MILLISECOND, MILLISECOND),
        Syntax::Minutes => Form::Minutes,
        Syntax::Text | Syntax::Flag | Syntax::Compound => return None,
    };
    let (mut least, most) = row.bounds.clone()?.into_inner();
    if row.name == ROWS.lease_hard_limit_seconds.name {
        // The hard limit cannot be below the soft one, for which HDFS has no key.
        least = Settings::default().lease_soft_limit_seconds.into();
    }
    Some(number(key, form, Setting(row), least..=most))
}

pub(in crate::check) const OF_KERBEROS: [Number; 3] = [
    seconds(
        "dfs.namenode.delegation.token.renew-interval",
        MILLISECOND,
        "tokens.renewIntervalSeconds",
    ),
    seconds("dfs.namenode.delegation.token.max-lifetime", MILLISECOND, "tokens.maxLifetimeSeconds"),
    seconds(
        "dfs.namenode.delegation.key.update-interval",
        MILLISECOND,
        "tokens.keyIntervalSeconds",
    ),
];

pub(in crate::check) const OF_BLOCK_TOKENS: [Number; 2] = [
    seconds(
        "dfs.block.access.token.lifetime",
        Duration::from_mins(1),
        "blockTokens.lifetimeSeconds",
    ),
    seconds(
        "dfs.block.access.key.update.interval",
        Duration::from_mins(1),
        "blockTokens.keyIntervalSeconds",
    ),
];

pub(in crate::check) const OF_LDAP: [Number; 4] = [
    seconds("hadoop.security.groups.cache.secs", SECOND, "ldap.cacheSeconds"),
    seconds("hadoop.security.groups.negative-cache.secs", SECOND, "ldap.negativeCacheSeconds"),
    number(
        "hadoop.security.group.mapping.ldap.search.group.hierarchy.levels",
        Form::Count,
        Security("ldap.groupHierarchyLevels"),
        0..=32,
    ),
    number(
        "hadoop.security.group.mapping.ldap.directory.search.timeout",
        Form::Time(MILLISECOND, SECOND),
        Security("ldap.timeoutSeconds"),
        1..=60,
    ),
];

pub(super) const OF_SYSTEM_GROUPS: [Number; 2] = [
    seconds("hadoop.security.groups.cache.secs", SECOND, "systemGroups.cacheSeconds"),
    seconds(
        "hadoop.security.groups.negative-cache.secs",
        SECOND,
        "systemGroups.negativeCacheSeconds",
    ),
];

impl Number {
    /// Negative numbers count as 0, which for Hadoop mostly means the same.
    fn read(&self, configuration: &Configuration) -> Result<Option<u64>, Error> {
        let key = self.key;
        if configuration.number(key).is_ok_and(|number| number.is_some_and(i64::is_negative)) {
            return Ok(Some(0));
        }
        let count = || Ok::<_, Error>(configuration.number(key)?.map(i64::unsigned_abs));
        Ok(match self.form {
            Form::Count => count()?,
            Form::Limit => count()?.map(|limit| if limit == 0 { u64::MAX } else { limit }),
            Form::Size => configuration.size(key)?,
            Form::Time(unit, wanted) => configuration.duration(key, unit)?.map(|time| {
                u64::try_from(time.as_nanos().div_ceil(wanted.as_nanos())).unwrap_or(u64::MAX)
            }),
            Form::Minutes => {
                let parsed = configuration.get(key)?.map(|text| text.parse::<f64>()).transpose();
                let minutes = parsed.map_err(|_| Error::key(key, "must be a number of minutes"))?;
                minutes.map(|minutes| minutes.ceil() as u64)
            }
        })
    }
}

impl Plan<'_> {
    pub(super) fn limits(&mut self) -> Result<(), Error> {
        // These two defaults of HDFS are not those of metafs.
        self.carry(&[], Setting(&ROWS.access_time_precision_ms), 3_600_000);
        self.carry(&[], Setting(&ROWS.min_block_size), 1 << 20);
        // As in HDFS, all contents are on DataNodes.
        self.carry(&[], Setting(&ROWS.inline_limit), 0);
        self.numbers(&of_namespace())?;
        if self.settings[ROWS.trash_interval_minutes.name].as_u64() > Some(0) {
            // After an import, the trash is emptied only on request.
            self.carry(&[], Setting(&ROWS.empty_trash), true);
        }
        Ok(())
    }

    pub(super) fn numbers(&mut self, numbers: &[Number]) -> Result<(), Error> {
        for number in numbers {
            let Some(value) = number.read(self.configuration)? else { continue };
            let nearest = value.clamp(*number.range.start(), *number.range.end());
            self.carry(&[number.key], number.field, nearest);
            if nearest != value {
                let finding = Finding::new(
                    "OutOfRange",
                    "These values are outside the range of their fields, which get the nearest one",
                    "Make sure that the new values suit you",
                );
                let field = &self.carried[number.key];
                self.findings.warn(finding.of([format!("{}: {field} is {nearest}", number.key)]));
            }
        }
        Ok(())
    }
}
