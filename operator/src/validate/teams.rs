//! Puts `spec.teams` and the users of ServiceAccounts into the replicated settings.

use std::collections::{BTreeMap, BTreeSet};

use metafs_crds::{Security, Team, quantity};
use metafs_namespace::Settings;
use metafs_namespace::settings::{self, check_account};

use super::invalid::Invalid;
use crate::upgrade_record::UpgradeRecord;

/// The field of the record with the groups that teams have or had.
const GROUPS: &str = "teamGroups";

/// `record` has the security that stays in force if `declared` has a problem.
///
/// # Errors
/// The first team that is invalid, or conflicts with another part of the spec.
pub fn add_to(
    settings: &mut Settings,
    teams: &[Team],
    declared: &Security,
    record: &mut UpgradeRecord,
) -> Result<(), Invalid> {
    settings.account_users =
        valid_users(declared).or_else(|| valid_users(record.security.as_ref()?));
    let mut memberships = Vec::new();
    for team in teams {
        let converted = convert(team)?;
        if converted.group == settings.supergroup {
            return Err(invalid(team, "group", "must not be the supergroup"));
        }
        let members = team.users.iter().map(|user| &user.name).chain([&converted.owner]);
        memberships.extend(members.map(|user| (user.clone(), converted.group.clone())));
        if settings.teams.insert(team.name.clone(), converted).is_some() {
            return Err(invalid(team, "name", "is listed twice: keep one entry"));
        }
    }
    // Without a member, the group of a removed team would go to the user of the same name.
    let former = former_groups(settings, record).into_iter().filter(|_| declared.ldap.is_none());
    memberships.extend(former.map(|group| (settings.superuser.clone(), group)));
    add_members(settings, memberships, declared.ldap.is_some());
    settings.check_teams().map_err(|(field, why)| Invalid::field(format!("spec.{field}"), why))
}

/// Records the groups of the teams, and returns those that no team has any more.
fn former_groups(settings: &Settings, record: &mut UpgradeRecord) -> BTreeSet<String> {
    let known = record.fields.get(GROUPS).and_then(|text| serde_json::from_str(text).ok());
    let known: BTreeSet<String> = known.unwrap_or_default();
    let present = BTreeSet::from_iter(settings.teams.values().map(|team| team.group.clone()));
    if !present.is_subset(&known) {
        record.fields.insert(GROUPS.into(), serde_json::json!(&known | &present).to_string());
    }
    &known - &present
}

fn invalid(team: &Team, field: &str, message: impl Into<String>) -> Invalid {
    Invalid::field(format!("spec.teams[{}].{field}", team.name), message)
}

fn valid_users(security: &Security) -> Option<BTreeMap<String, String>> {
    let users = &security.service_accounts.as_ref()?.users;
    users.iter().all(|(account, user)| check_account(account, user).is_ok()).then(|| users.clone())
}

fn convert(team: &Team) -> Result<settings::Team, Invalid> {
    let or_name = |value: &Option<String>| value.as_ref().unwrap_or(&team.name).clone();
    let owner = or_name(&team.owner);
    let mut service_accounts = BTreeMap::new();
    let users = team.users.iter().map(|user| (&user.name, &user.service_accounts));
    for (user, accounts) in users.chain([(&owner, &team.service_accounts)]) {
        for account in accounts {
            if service_accounts.insert(account.clone(), user.clone()).is_some() {
                let message = format!("{account} is listed twice: keep one entry");
                return Err(invalid(team, "serviceAccounts", message));
            }
        }
    }
    let space_quota = team.space_quota.as_ref().map(quantity::value).transpose();
    Ok(settings::Team {
        path: team.path.clone().unwrap_or_else(|| format!("/teams/{}", team.name)),
        owner,
        group: or_name(&team.group),
        mode: team.mode.clone().unwrap_or_else(|| "0770".into()),
        name_quota: team.name_quota,
        space_quota: space_quota.map_err(|error| invalid(team, "spaceQuota", error.to_string()))?,
        users: team.users.iter().map(|user| user.name.clone()).collect(),
        service_accounts,
    })
}

/// A user without an entry has the group of the same name, and keeps it as a member of a team.
/// As in `metafs_frontend::groups`, a name gives no group that has other members, or may have.
fn add_members(settings: &mut Settings, memberships: Vec<(String, String)>, has_ldap: bool) {
    let listed = settings.groups.values().flatten().chain([&settings.supergroup]);
    let taken =
        BTreeSet::from_iter(listed.chain(memberships.iter().map(|(_, group)| group)).cloned());
    for (user, group) in memberships {
        let own = (!has_ldap && !taken.contains(&user)).then(|| user.clone());
        let groups = settings.groups.entry(user).or_insert_with(|| Vec::from_iter(own));
        if !groups.contains(&group) {
            groups.push(group);
        }
    }
}

#[cfg(test)]
mod tests {
    use metafs_admin_api::Format;
    use serde_json::{Value, json};

    use crate::validate::tests::{config, resource};
    use crate::validate::{ValidatedCluster, validate};

    fn with_teams(teams: Value) -> Result<ValidatedCluster, String> {
        let spec = json!({
            "teams": teams,
            "security": { "serviceAccounts": { "users": { "ops/admin": "hdfs" } } },
            "permissions": { "users": [{ "name": "root", "groups": ["supergroup"] }] },
        });
        let resource = resource(serde_json::from_value(spec).unwrap());
        validate(&resource, &config(), Default::default()).map_err(|error| error.to_string())
    }

    #[test]
    fn a_user_of_two_teams_has_both_groups_and_none_by_its_name_alone() {
        let ann = json!({ "name": "ann", "serviceAccounts": ["lab/ann"] });
        let teams = json!([
            { "name": "a", "spaceQuota": "1Ki", "serviceAccounts": ["lab/*"], "users": [ann] },
            { "name": "b", "owner": "x", "users": [ann, { "name": "supergroup" }] },
            { "name": "c", "users": [{ "name": "b" }] },
        ]);
        let settings = with_teams(teams).unwrap().settings;
        let expected = json!({
            "path": "/teams/a", "owner": "a", "group": "a", "mode": "0770", "nameQuota": null,
            "spaceQuota": 1024, "serviceAccounts": { "lab/*": "a", "lab/ann": "ann" },
            "users": ["ann"],
        });
        assert_eq!(json!(settings.teams["a"]), expected);
        assert_eq!(settings.groups["ann"], ["ann", "a", "b"]);
        assert_eq!(settings.groups["supergroup"], ["b"]);
        assert_eq!(settings.groups["b"], ["c"]);
    }

    #[test]
    fn only_teams_are_reported_as_waiting_for_format_5() {
        let cluster = with_teams(json!([{ "name": "a" }])).unwrap();
        let (older, held_back) = cluster.settings_at(Format::V4);
        assert!(older.teams.is_empty() && older.account_users.is_none());
        assert_eq!(Vec::from_iter(held_back.iter().map(|feature| feature.name)), ["teams"]);
        assert_eq!(cluster.settings_at(Format::V5).0.account_users.unwrap()["ops/admin"], "hdfs");
    }

    #[test]
    fn an_invalid_or_conflicting_team_is_refused_with_its_field() {
        for (mut team, error) in [
            (json!({ "path": "/teams/a" }), "path: /teams/a overlaps"),
            (json!({ "path": "/teams/a/b" }), "path: /teams/a/b overlaps"),
            (json!({ "path": "/teams" }), "path: /teams overlaps"),
            (json!({ "path": "/" }), "path: must be"),
            (json!({ "path": "/x/../y" }), "path: must be"),
            (json!({ "path": "/.reserved/raw" }), "path: must be"),
            (json!({ "mode": "2770" }), "mode"),
            (json!({ "owner": "a\n" }), "owner"),
            (json!({ "users": [{ "name": "a\n" }] }), "users"),
            (json!({ "nameQuota": 0 }), "nameQuota"),
            (json!({ "spaceQuota": "-1" }), "spaceQuota"),
            (json!({ "group": "supergroup" }), "group"),
            (json!({ "serviceAccounts": ["etl"] }), "serviceAccounts: \"etl\" must be"),
            (json!({ "serviceAccounts": ["lab/a"] }), "serviceAccounts: lab/a already"),
            (json!({ "serviceAccounts": ["ops/admin"] }), "serviceAccounts: ops/admin already"),
            (json!({ "owner": "hdfs", "serviceAccounts": ["x/y"] }), "serviceAccounts: hdfs is a"),
            (json!({ "owner": "root", "serviceAccounts": ["x/y"] }), "serviceAccounts: root is a"),
        ] {
            team["name"] = json!("b");
            let teams = json!([{ "name": "a", "serviceAccounts": ["lab/a"] }, team]);
            let found = with_teams(teams).unwrap_err();
            assert!(found.starts_with(&format!("spec.teams[b].{error}")), "{found}");
        }
    }
}
