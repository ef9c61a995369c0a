//! The condition ExternalReady.

use super::OBJECT_REFUSED;
use super::condition::ConditionValue;
use crate::convert::truncate;
use crate::decide::Reason;
use crate::names;
use crate::view::external::ExternalView;

pub const AWAITING_ADDRESS: &str = "AwaitingAddress";

pub fn condition(cluster: &str, view: &ExternalView) -> ConditionValue {
    let ExternalView {
        is_left_open,
        error,
        is_closed,
        lacks_admin,
        pending,
        is_overdue,
        uncertified,
        too_old,
        behind,
    } = view;
    let list =
        |text: &str, names: &[String]| format!("{text}: {}", truncate(&names.join(", "), 500));
    let (reason, message) = if *is_left_open {
        ("StillExposed", "The external Services stay open while the cluster is paused".into())
    } else if let Some(error) = error {
        (OBJECT_REFUSED, error.clone())
    } else if !too_old.is_empty() {
        ("ServersTooOld", list("These servers need version 0.3.0 for spec.external", too_old))
    } else if !pending.is_empty() {
        let reason = if *is_overdue { "NoAddress" } else { AWAITING_ADDRESS };
        (reason, list("These Services have no load balancer, or no pod on a ready node", pending))
    } else if *is_closed {
        (
            Reason::Rolling.as_str(),
            "The Services admit no client until all pods authenticate".into(),
        )
    } else if *lacks_admin {
        let message = "The admin API is not exposed until all servers demand a certificate";
        (Reason::Rolling.as_str(), message.into())
    } else if !behind.is_empty() {
        (Reason::Rolling.as_str(), list("These servers do not give out the addresses yet", behind))
    } else if !uncertified.is_empty() {
        ("CertificateLacksNames", list("No certificate is valid for", uncertified))
    } else {
        let name = names::external::discovery(cluster);
        return ConditionValue::new(true, "Ready", format!("Outside clients use ConfigMap {name}"));
    };
    ConditionValue::new(false, reason, message)
}
