//! Recognizes that a StatefulSet returns to its former pod template. Pure.

use k8s_openapi::api::apps::v1::StatefulSet;
use kube::ResourceExt;

use super::hash::hash;
use crate::names::TEMPLATE_HISTORY;

/// Takes the place of the former hash. So a second try of the reverted template is no rollback.
const ROLLBACK: &str = "rollback";

/// Returns the hashes of the present and the former template.
fn history(set: &StatefulSet) -> Option<(&str, &str)> {
    set.annotations().get(TEMPLATE_HISTORY)?.split_once(',')
}

/// Continues the history of the `live` StatefulSet in the one that replaces it.
pub fn with_history_of(live: Option<&StatefulSet>, mut wanted: StatefulSet) -> StatefulSet {
    let template = wanted.spec.as_ref().map(|spec| &spec.template);
    let next = hash(&serde_json::to_string(&template).unwrap_or_default());
    let former = match live.and_then(history).unwrap_or_default() {
        (present, former) if present == next => former,
        (_, former) if former == next => ROLLBACK,
        (present, _) => present,
    };
    wanted.annotations_mut().insert(TEMPLATE_HISTORY.into(), format!("{next},{former}"));
    wanted
}

/// Whether the last change of the template has undone the one before.
pub fn is_rolled_back(set: &StatefulSet) -> bool {
    history(set).is_some_and(|(_, former)| former == ROLLBACK)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::build::stateful_set;
    use crate::names::Group;
    use crate::validate::tests::valid;

    #[test]
    fn only_the_return_to_the_former_template_is_a_rollback() {
        let (cluster, mut live) = (valid(Default::default()), None);
        let rollbacks = ["a", "b", "b", "a", "a", "b", "c", "a"].map(|config| {
            let wanted = stateful_set::build(&cluster, Group::Voters, 3, config);
            live = Some(with_history_of(live.as_ref(), wanted));
            live.as_ref().is_some_and(is_rolled_back)
        });
        assert_eq!(rollbacks, [false, false, false, true, true, false, false, false]);
    }
}
