//! Translates the keys that are numbers: defaults of files, limits, times and the trash.

use std::ops::RangeInclusive;
use std::time::Duration;

use metafs_hdfs_storage::configuration::{Configuration, Error};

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

const ACCESS_TIME: Number = number(
    "dfs.namenode.accesstime.precision",
    Form::Time(MILLISECOND, MILLISECOND),
    Setting("accessTimePrecisionMilliseconds", "accessTimePrecisionMs"),
    0..=YEAR_SECONDS * 1000,
);

const MIN_BLOCK_SIZE: Number = number(
    "dfs.namenode.fs-limits.min-block-size",
    Form::Size,
    Setting("limits.minBlockSizeBytes", "minBlockSize"),
    0..=1 << 40,
);

pub(in crate::check) const OF_NAMESPACE: [Number; 10] = [
    number(
        "dfs.replication",
        Form::Count,
        Setting("defaults.replication", "defaultReplication"),
        1..=512,
    ),
    number(
        "dfs.blocksize",
        Form::Size,
        Setting("defaults.blockSizeBytes", "defaultBlockSize"),
        1 << 20..=1 << 40,
    ),
    MIN_BLOCK_SIZE,
    ACCESS_TIME,
    number(
        "dfs.namenode.fs-limits.max-directory-items",
        Form::Count,
        Setting("limits.maxDirectoryItems", "maxDirectoryItems"),
        1..=6_400_000,
    ),
    number(
        "dfs.namenode.fs-limits.max-xattrs-per-inode",
        Form::Count,
        Setting("limits.maxXattrsPerInode", "maxXattrsPerInode"),
        0..=1024,
    ),
    number(
        "dfs.namenode.fs-limits.max-xattr-size",
        Form::Limit,
        Setting("limits.maxXattrSizeBytes", "maxXattrSize"),
        1..=32_768,
    ),
    // The hard limit cannot be below the soft one, which is a minute.
    number(
        "dfs.namenode.lease-hard-limit-sec",
        Form::Count,
        Setting("leases.hardLimitSeconds", "leaseHardLimitSeconds"),
        60..=604_800,
    ),
    number(
        "fs.trash.interval",
        Form::Minutes,
        Setting("trashIntervalMinutes", "trashIntervalMinutes"),
        0..=5_256_000,
    ),
    number(
        "fs.trash.checkpoint.interval",
        Form::Minutes,
        Setting("trashCheckpointIntervalMinutes", "trashCheckpointIntervalMinutes"),
        0..=5_256_000,
    ),
];

pub(in crate::check) const OF_KERBEROS: [Number; 5] = [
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
        self.carry(&[], ACCESS_TIME.field, 3_600_000);
        self.carry(&[], MIN_BLOCK_SIZE.field, 1 << 20);
        // As in HDFS, all contents are on DataNodes.
        self.carry(&[], Setting("limits.inlineLimitBytes", "inlineLimit"), 0);
        self.numbers(&OF_NAMESPACE)?;
        if self.settings["trashIntervalMinutes"].as_u64() > Some(0) {
            // After an import, the trash is emptied only on request.
            self.carry(&[], Setting("emptyTrash", "emptyTrash"), true);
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
