//! Accepts a new image only if it can run the cluster.
//!
//! Until then the pod template keeps the present image. The operator repairs and scales the cluster
//! as always, but restarts no healthy server.

use metafs_admin_api::{Build, FormatRange};

use super::decision::{Decision, Reason};
use super::step::Housekeeping;
use crate::convert::sentence;
use crate::names;
use crate::view::View;
use crate::view::upgrade::{ImageAnswer, NextImage};

/// Combines the decision about the cluster with that about a new image.
pub fn combine(view: &View, mut decision: Decision) -> Decision {
    let Some(check) = check(view) else { return decision };
    decision.housekeeping.extend(check.housekeeping);
    if decision.reason == Reason::Ready || decision.interrupts_healthy_server(view) {
        return Decision { housekeeping: decision.housekeeping, ..check };
    }
    decision
}

/// Decides about the declared image. `None`: it is in the pod template.
pub fn check(view: &View) -> Option<Decision> {
    let NextImage { name, answer } = view.upgrade.next_image.as_ref()?;
    let pod = names::image_check(&view.cluster);
    // The lock is ahead while the result of a raise is not known.
    let format = view.format().max(view.upgrade.lock);
    let checking = Decision::wait(Reason::CheckingImage, format!("Checking image {name}."));
    let why = match answer {
        ImageAnswer::Pending => return Some(checking),
        ImageAnswer::Server(build) if build.formats.contains(format) => {
            return Some(Decision { housekeeping: vec![Housekeeping::AcceptImage], ..checking });
        }
        ImageAnswer::Stuck(error) => {
            let message = format!(
                "The servers keep their image, because {name} cannot be checked. {pod}: {} To \
                 skip the check, write the image into the key `image` of ConfigMap {}.",
                sentence(error),
                names::upgrade_record(&view.cluster)
            );
            return Some(Decision::wait(Reason::PodStuck, message));
        }
        ImageAnswer::Server(Build { version, formats: FormatRange { newest, .. }, .. })
            if *newest < format =>
        {
            format!(
                "is too old: metafs {version} supports format versions up to {newest}, and the cluster \
             has {format}"
            )
        }
        ImageAnswer::Server(Build { version, formats: FormatRange { oldest, .. }, .. }) => format!(
            "is too new: metafs {version} needs format version {oldest}, and the cluster has \
             {format}. Raise it first, with a release that supports both"
        ),
        ImageAnswer::Unversioned => {
            format!("is too old: servers before 0.1.0 do not support format version {format}")
        }
        ImageAnswer::Other(what) => format!("has no working server: `metaserver version` {what}"),
    };
    let message = format!(
        "Image {name} {why}. The servers keep their image. Choose another one, or delete pod {pod} \
         to repeat the check."
    );
    Some(Decision::wait(Reason::ImageRefused, message))
}
