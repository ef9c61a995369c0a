//! Reads the answer of a new image, and the time for which the raise has waited.

use std::time::Duration;

use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::jiff::Timestamp;
use metafs_admin_api::{Build, FormatRange};
use metafs_crds::FormatVersionStatus;

use super::pods::pod_view;
use crate::convert::time_since;
use crate::names;
use crate::view::MemberView;
use crate::view::upgrade::ImageAnswer;

/// Time for a started image to print its version.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(60);

/// How long the raise has waited. The pods also tell of failures while no operator ran.
pub fn healthy_for(
    last: &FormatVersionStatus,
    members: &[MemberView],
    now: Timestamp,
) -> Option<Duration> {
    let waited = time_since(Some(last.healthy_since.as_ref()?.0), now);
    let mut pods = members.iter().filter_map(|member| member.pod.as_ref());
    pods.all(|pod| pod.ready_for >= waited).then_some(waited)
}

/// Reads the status of the pod that checks an image.
pub fn image_answer(pod: Option<&Pod>, now: Timestamp) -> ImageAnswer {
    let Some(pod) = pod else { return ImageAnswer::Pending };
    // The phase of the pod does not count, because an injected container may never end.
    let mut containers = pod.status.iter().flat_map(|pod| pod.container_statuses.iter().flatten());
    let container = containers.find(|container| container.name == names::CONTAINER);
    let state = container.and_then(|container| container.state.clone()).unwrap_or_default();
    if let Some(exit) = state.terminated {
        return parse(exit.message.as_deref().unwrap_or_default(), exit.exit_code);
    }
    let started = state.running.and_then(|running| running.started_at);
    if time_since(started.map(|time| time.0), now) >= ANSWER_TIMEOUT {
        return ImageAnswer::Other("does not end".into());
    }
    pod_view(pod, None, now).start_error.map_or(ImageAnswer::Pending, ImageAnswer::Stuck)
}

fn parse(output: &str, exit_code: i32) -> ImageAnswer {
    if let Ok(build) = serde_json::from_str(output) {
        ImageAnswer::Server(build)
    } else if output.contains("METAFS_THREADS") {
        let formats = FormatRange::default();
        ImageAnswer::Server(Build { version: "0.1.0".into(), commit: None, formats })
    } else if output.contains("METAFS_CONFIG") {
        ImageAnswer::Unversioned
    } else {
        let line = output.trim().lines().last().unwrap_or("no output");
        ImageAnswer::Other(format!("ends with exit code {exit_code} ({line:.300})"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::status::tests::ready_cluster;
    use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

    #[test]
    fn the_output_of_an_image_tells_its_formats() {
        let formats = |output| match parse(output, 0) {
            ImageAnswer::Server(Build { formats, .. }) => (formats.oldest.0, formats.newest.0),
            other => panic!("{other:?}"),
        };
        let future = r#"{"version":"9.0.0","formats":{"oldest":7,"newest":8},"more":1}"#;
        assert_eq!(formats(future), (7, 8));
        assert_eq!(formats("[env: METAFS_CONFIG=]\n[env: METAFS_THREADS=]"), (3, 3));
        assert_eq!(parse("[env: METAFS_CONFIG=]", 0), ImageAnswer::Unversioned);
        let other = "ends with exit code 127 (sh: metaserver: not found)";
        assert_eq!(parse("sh: metaserver: not found\n", 127), ImageAnswer::Other(other.into()));
    }

    #[test]
    fn a_pod_that_became_ready_during_the_wait_ends_it() {
        let (now, waited) = (Timestamp::now(), Duration::from_secs(30));
        let last =
            FormatVersionStatus { healthy_since: Some(Time(now - waited)), ..Default::default() };
        let mut members = ready_cluster().view().members;
        assert_eq!(healthy_for(&last, &members, now), Some(waited));
        members[2].pod.as_mut().unwrap().ready_for = waited / 2;
        assert_eq!(healthy_for(&last, &members, now), None);
    }
}
