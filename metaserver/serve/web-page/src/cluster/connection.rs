//! How clients reach the cluster, and the files of their configuration.

use axum::Json;
use axum::http::header::CONTENT_DISPOSITION;
use axum::response::{IntoResponse, Response};
use metafs_auth::Visitor;
use metafs_namespace::{ErrorKind, FsError};
use serde::Deserialize;
use serde_json::json;

use crate::host::Host;

pub(crate) async fn describe(host: &dyn Host, visitor: &Visitor) -> Result<Response, FsError> {
    let (config, [id, hadoop_id]) = (host.client_config(visitor).await?, host.cluster_ids());
    let authentication = config.authentication.as_ref();
    let data_protection = authentication.and_then(|own| match own.encrypts_data_transfer {
        true => Some("privacy"),
        false => own.data_transfer_protection.as_deref(),
    });
    let answer = json!({
        "uri": config.uri(),
        "clusterId": id,
        "hadoopClusterId": hadoop_id,
        "kerberos": host.security().kerberos.is_some(),
        "serviceAccounts": host.security().service_accounts.is_some(),
        "https": config.authorities.is_some(),
        "httpsOnly": config.is_https_only,
        "rpcProtection": authentication.map(|own| &own.rpc_protection),
        "dataProtection": data_protection,
        "files": Vec::from_iter(config.files().into_iter().map(|(name, _)| name)),
    });
    Ok(Json(answer).into_response())
}

#[derive(Deserialize)]
pub(crate) struct FileQuery {
    file: String,
}

pub(crate) async fn file(
    host: &dyn Host,
    visitor: &Visitor,
    query: FileQuery,
) -> Result<Response, FsError> {
    let mut files = host.client_config(visitor).await?.files().into_iter();
    let unknown = || FsError::new(ErrorKind::FileNotFound, "Clients need no such file.");
    let (name, content) = files.find(|(name, _)| *name == query.file).ok_or_else(unknown)?;
    Ok(([(CONTENT_DISPOSITION, format!("attachment; filename=\"{name}\""))], content)
        .into_response())
}
