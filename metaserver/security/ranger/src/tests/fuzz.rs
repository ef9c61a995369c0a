//! Reads randomly damaged policies, roles and tags, under limits of memory and time.

use metafs_fuzz::limited;
use metafs_policies::{Index, Rights, User};
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, IteratorRandom};
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use super::{document, items, tags, with};
use crate::{Translation, translate};

const PARTS: [&str; 16] = [
    "/", "/d", "*", "?", "{", "}", "\\", "${{", "}}", "{USER}", "{OWNER}", "é", "😀", "\0", "a",
    "b",
];

fn samples() -> [Value; 3] {
    let policy = json!({
        "name": "all parts", "policyPriority": 1, "isDenyAllElse": true, "validitySchedules": [],
        "additionalResources": [{"path": {"values": ["/*/{USER}/?", "/{X}"], "isExcludes": true}}],
        "policyItems": items(json!({"roles": ["a"]})),
        "allowExceptions": items(json!({"users": ["{OWNER}"]})),
        "denyPolicyItems": items(json!({"groups": ["public"], "conditions": [{}]})),
        "denyExceptions": items(json!({"accesses": [{"type": "_ALL", "isAllowed": true}]})),
    });
    let expired = json!({"conditions": [{"type": "accessed-after-expiry", "values": ["yes"]}]});
    let for_tags = tags::download(json!({"denyPolicyItems": items(expired)}));
    let service = json!({
        "tagPolicies": for_tags["tagPolicies"],
        "serviceDef": {"markerAccessTypes": [{"name": "_ALL", "impliedGrants": ["read"]}]},
        "serviceConfig": {"ranger.plugin.super.users": "root"},
    });
    let roles = json!({"rangerRoles": [
        {"name": "a", "roles": [{"name": "b"}], "groups": [{"name": "staff"}]},
        {"name": "b", "roles": [{"name": "a"}], "users": [{"name": "ann"}]},
    ]});
    let tags = tags::tags(json!({"attributes": {"expiry_date": "2030-12-31T00:00:00.000Z"}}));
    [with(document(policy), service), roles, tags]
}

fn text(rng: &mut StdRng) -> String {
    let short: String = (0..rng.random_range(0..8)).map(|_| *PARTS.choose(rng).unwrap()).collect();
    short.repeat(if rng.random_ratio(1, 20) { 100 } else { 1 })
}

/// Changes one value, mostly into another of its type.
fn mutate(value: &mut Value, rng: &mut StdRng) {
    let child = match value {
        _ if rng.random_ratio(1, 40) => {
            let odd = [json!(null), json!([]), json!({}), json!([{}]), json!(u64::MAX)];
            *value = odd.choose(rng).unwrap().clone();
            None
        }
        Value::Array(list) => {
            if rng.random_ratio(1, 8) {
                list.extend_from_within(..);
            }
            list.iter_mut().choose(rng)
        }
        Value::Object(fields) => fields.values_mut().choose(rng),
        leaf => {
            *leaf = match &*leaf {
                Value::Bool(flag) => Value::from(!flag),
                Value::Number(_) => Value::from(*[i32::MIN, -1, i32::MAX].choose(rng).unwrap()),
                _ => Value::from(text(rng)),
            };
            None
        }
    };
    if let Some(child) = child {
        mutate(child, rng);
    }
}

fn damaged(mut value: Value, rng: &mut StdRng) -> Vec<u8> {
    (0..rng.random_range(0..8)).for_each(|_| mutate(&mut value, rng));
    let mut bytes = value.to_string().into_bytes();
    let at = rng.random_range(0..bytes.len());
    match rng.random_range(0..20) {
        0 => bytes[at] = rng.random(),
        1 => bytes.truncate(at),
        2 => drop(bytes.splice(at..at, [b'['; 1000])),
        _ => {}
    }
    bytes
}

#[test]
fn damaged_json_is_refused_or_can_decide() {
    let Some(seeds) = limited(1500) else { return };
    let (runs, mut accepted) = (seeds.end - seeds.start, 0);
    for seed in seeds {
        eprintln!("seed {seed}");
        let rng = &mut StdRng::seed_from_u64(seed);
        let [mut policies, roles, tags] = samples();
        policies["policies"][0]["resources"]["path"]["values"][0] = text(rng).into();
        let [policies, roles, tags] = [policies, roles, tags].map(|json| damaged(json, rng));
        match translate(&policies, Some(&roles), Some(&tags)) {
            Ok(Translation { mut set, tags, .. }) => {
                let mut tags = tags.unwrap_or_default();
                tags.set_time(rng.random());
                tags.add_to(&mut set).unwrap();
                let index = Index::new(set);
                let path = format!("/{}", text(rng));
                let user = User { name: "ann", groups: &[], has_unknown_groups: rng.random() };
                index.decide(&user, &path, &text(rng), Rights::ALL);
                index.may_deny_below(&user, &path, Rights::ALL);
                index.allows_all_below(&user, &path, Rights::READ);
                accepted += 1;
            }
            Err(error) => assert!(error.to_string().chars().count() < 400, "{error}"),
        }
    }
    assert!(runs < 100 || (runs / 10..runs).contains(&accepted), "{accepted} of {runs}");
}

#[test]
fn short_json_that_would_need_much_memory_is_refused() {
    let json = format!(r#"{{"policies": [{}]}}"#, ["{}"].repeat(700_000).join(","));
    let error = translate(json.as_bytes(), None, None).unwrap_err().to_string();
    assert!(error.contains("too many objects"), "{error}");
}
