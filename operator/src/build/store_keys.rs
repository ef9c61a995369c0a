//! Adds the keys of single stores to the Secret that the pods mount. Pure.
//!
//! The files `NAME` serve all stores without files `STORE.NAME`. The user's Secret can have the
//! latter. A store that the backup leaves gets them when a move replaces the common files.

use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt as _;
use metafs_namespace::settings::CREDENTIAL_FILES;

use super::credentials::Files;
use crate::fetch::FetchedObjects;
use crate::names::CREDENTIALS_USE;
use crate::validate::backup::ValidatedBackup;

/// The servers remember no more former stores.
const MAX_STORES: usize = 34;

/// The name of each store has an underscore, which a key such as `fs.oss.accessKeyId` lacks.
fn store_of(file: &str) -> Option<&str> {
    let store =
        CREDENTIAL_FILES.iter().find_map(|name| file.strip_suffix(*name)?.strip_suffix('.'));
    store.filter(|store| store.contains('_'))
}

/// Returns the files of single stores, and the others.
fn split(secret: Option<&Secret>) -> (Files, Files) {
    let all = secret.and_then(|secret| secret.data.clone()).unwrap_or_default();
    all.into_iter().partition(|(file, _)| store_of(file).is_some())
}

fn has_files(files: &Files, store: &str) -> bool {
    files.keys().any(|file| store_of(file) == Some(store))
}

/// `next` has the common files. `is_complete`: they come from the Secrets that the spec names.
pub fn add(
    next: &mut Secret,
    backup: &ValidatedBackup,
    fetched: &FetchedObjects,
    is_complete: bool,
) {
    let mounted = fetched.tablestore_secret.as_ref();
    let (mut own, last_common) = split(mounted);
    let note = mounted.and_then(|secret| secret.annotations().get(CREDENTIALS_USE));
    let mut words = note.map_or("", String::as_str).split(' ');
    let last_source = words.next().unwrap_or_default();
    let mut users = Vec::from_iter(words.map(String::from));

    let mut files = next.data.take().unwrap_or_default();
    let mut source = backup.credentials.as_ref().map_or("-", |secret| secret.name.as_str());
    let mut stores = backup.settings.credentials_names();
    // A new key in the same Secret, and for the same stores, is a rotation.
    let is_replaced = source != last_source || stores.iter().any(|store| !users.contains(store));
    users.retain(|store| !stores.contains(store));
    if files != last_common && is_replaced {
        users.retain(|store| !has_files(&own, store));
        for store in users.drain(..) {
            own.extend(
                last_common.iter().map(|(name, value)| (format!("{store}.{name}"), value.clone())),
            );
        }
    } else if !is_complete {
        source = last_source;
    }

    let (stated, _) = split(fetched.user_credentials.as_ref());
    let is_outdated = |store: &str| {
        has_files(&stated, store) || (is_complete && stores.iter().any(|own| own == store))
    };
    own.retain(|file, _| !store_of(file).is_some_and(is_outdated));
    files.extend(own.into_iter().chain(stated));
    next.data = (!files.is_empty()).then_some(files);
    stores.extend(users);
    stores.truncate(MAX_STORES);
    next.annotations_mut().insert(CREDENTIALS_USE.into(), format!("{source} {}", stores.join(" ")));
}

#[cfg(test)]
mod tests {
    use k8s_openapi::ByteString;
    use serde_json::json;

    use super::*;
    use crate::validate::tests::valid;

    fn secret(files: &[(&str, &str)]) -> Secret {
        let files =
            files.iter().map(|(name, value)| (name.to_string(), ByteString((*value).into())));
        Secret { data: Some(files.collect()), ..Secret::default() }
    }

    #[test]
    fn a_former_store_keeps_the_last_key_of_its_secret() {
        let (a, b, c) = ("a_s3.accessKeyId", "b_s3.accessKeyId", "c_s3.accessKeyId");
        let mut fetched = FetchedObjects::default();
        // The bucket, the user's Secret, its key, its further files, and the expected ones.
        for (bucket, name, key, stated, mut expected) in [
            ("a", "first", "1", vec![], vec![]),
            ("b", "first", "1", vec![], vec![]),
            ("b", "first", "2", vec![], vec![]),
            ("b", "second", "3", vec![], vec![(a, "2")]),
            ("c", "third", "4", vec![], vec![(a, "2"), (b, "3")]),
            ("c", "third", "4", vec![(b, "5")], vec![(a, "2"), (b, "5")]),
            ("a", "first", "6", vec![], vec![(b, "5"), (c, "4")]),
        ] {
            let spec = json!({ "backup": {
                "mode": "AsyncUpload", "s3": { "bucket": bucket },
                "credentialsSecret": { "name": name },
            }});
            let backup = valid(serde_json::from_value(spec).unwrap()).backup.unwrap();
            fetched.user_credentials = Some(secret(&stated));
            expected.push(("accessKeyId", key));
            for _reconcile in 0..2 {
                let mut next = secret(&[("accessKeyId", key)]);
                add(&mut next, &backup, &fetched, true);
                assert_eq!(next.data, secret(&expected).data, "{bucket} {name} {key}");
                fetched.tablestore_secret = Some(next);
            }
        }
    }
}
