//! Raises the format version, and sets the lock for older operators.

use k8s_openapi::api::core::v1::Secret;
use kube::api::{Api, Patch, PatchParams};
use metafs_admin_api::Format;

use super::context::{StepContext, leader};
use crate::error::{Error, ErrorContext};
use crate::{format_lock, names};

/// Raises the format version. The lock stays unless the leader rejects the raise, because after any
/// other error the raise may still take effect.
pub async fn raise(context: StepContext<'_>, to: Format) -> Result<(), Error> {
    let leader = leader(context)?;
    lock(context, to).await?;
    let result = leader.raise_format(to).await.map(drop).map_err(Error::from);
    if result.as_ref().is_err_and(|error| error.rejection().is_some()) {
        lock(context, context.view.format()).await?;
    }
    result
}

/// Admits only operators that know this format version.
pub async fn lock(context: StepContext<'_>, format: Format) -> Result<(), Error> {
    let StepContext { client, cluster, fetched, .. } = context;
    let name = names::secret(&cluster.name);
    if fetched.secret.is_none() {
        return Err(Error::MissingField {
            object: format!("cluster {}", cluster.name),
            field: "Secret",
        });
    }
    let secrets: Api<Secret> = Api::namespaced(client.clone(), &cluster.namespace);
    let patch = Patch::Merge(format_lock::patch(&cluster.name, format));
    let result = secrets.patch_metadata(&name, &PatchParams::default(), &patch).await;
    result.map(drop).context(|| format!("labelling Secret {name}"))
}
