//! Calls about the replicated settings and the format version.

use reqwest::Method;

use super::knowing;
use crate::client::{Client, ClientError};
use crate::{Done, Format, FormatRequest};

impl Client {
    /// Replaces the replicated settings.
    pub async fn put_settings(
        &self,
        settings: &metafs_namespace::Settings,
    ) -> Result<Done, ClientError> {
        self.call(Method::PUT, &knowing("/v1/settings"), Some(settings)).await
    }

    /// Gets the settings that the server has applied.
    pub async fn settings(&self) -> Result<metafs_namespace::Settings, ClientError> {
        self.call(Method::GET, &knowing("/v1/settings"), None::<&()>).await
    }

    /// Like [`Self::settings`]. Their `inherit` names those that still follow a restored backup.
    pub async fn settings_with_inherited(&self) -> Result<metafs_namespace::Settings, ClientError> {
        self.call(Method::GET, "/v1/settings?inherited", None::<&()>).await
    }

    /// Like [`Self::settings_with_inherited`], with the parts of `backup`. It needs format 6.
    pub async fn settings_with_unstated(&self) -> Result<metafs_namespace::Settings, ClientError> {
        self.call(Method::GET, &knowing("/v1/settings?unstated"), None::<&()>).await
    }

    /// Like [`Self::settings`]. Their `authenticates` says whether this cluster or the one whose
    /// backup it has restored is noted as secure.
    pub async fn settings_with_notes(&self) -> Result<metafs_namespace::Settings, ClientError> {
        self.call(Method::GET, &knowing("/v1/settings?notes"), None::<&()>).await
    }

    /// Raises the format version of the cluster.
    pub async fn raise_format(&self, version: Format) -> Result<Done, ClientError> {
        self.call(Method::PUT, "/v1/format", Some(&FormatRequest { version })).await
    }
}
