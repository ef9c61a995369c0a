//! Explains why servers are not ready.

use crate::view::MemberView;

/// Returns why a server is not ready, for users.
pub fn why_unready(member: &MemberView) -> String {
    let name = &member.name;
    match (&member.pod, &member.server) {
        (None, _) => format!("{name} has no pod yet"),
        (Some(pod), _) if pod.terminating => format!("{name} is terminating"),
        (Some(pod), None) => match (&pod.start_error, &member.server_error) {
            (Some(error), _) | (None, Some(error)) => format!("{name}: {error}"),
            (None, None) if member.node_is_gone() => {
                format!("{name}: its node is lost or not ready")
            }
            (None, None) => format!("{name} does not answer"),
        },
        (Some(_), Some(server)) => match &server.health.reason {
            Some(reason) => format!("{name}: {reason}"),
            None => format!("{name} is not ready yet"),
        },
    }
}

pub fn why_all_unready<'a>(members: impl Iterator<Item = &'a MemberView>) -> String {
    members.map(why_unready).collect::<Vec<_>>().join("; ")
}
