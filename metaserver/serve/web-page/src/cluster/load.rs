//! Who causes the load of all members together.

use axum::response::Response;
use metafs_auth::Visitor;
use metafs_frontend::{groups, require_superuser};
use metafs_load::Gate;
use metafs_namespace::FsError;
use metafs_types::Top;
use serde::{Deserialize, Serialize};

use crate::error::invalid;
use crate::host::Host;
use crate::json;

#[derive(Deserialize)]
pub(crate) struct Period {
    minutes: Option<u32>,
}

#[derive(Default, Serialize)]
struct Answer {
    top: Top,
    /// The members whose load is missing.
    silent: Vec<String>,
}

#[derive(Default)]
pub(crate) struct Load {
    /// Visitors ask one after the other, because the admin ports are small.
    turn: Gate,
}

impl Load {
    pub async fn get(
        &self,
        host: &dyn Host,
        visitor: &Visitor,
        period: Period,
    ) -> Result<Response, FsError> {
        let (security, settings) = (host.security(), host.settings()?);
        if security.is_on() {
            require_superuser(
                &groups::caller(host.groups(), security, &settings, &visitor.identity.user).await,
            )?;
        }
        let minutes @ 1..=Top::MAX_MINUTES = period.minutes.unwrap_or(1) else {
            return Err(invalid(format!("The minutes must be from 1 to {}.", Top::MAX_MINUTES)));
        };
        let (_turn, mut answer) = (self.turn.enter().await, Answer::default());
        for (member, top) in host.loads(minutes).await {
            match top {
                Some(top) => answer.top = answer.top.and(top),
                None => answer.silent.push(member),
            }
        }
        json::answer(&answer, &visitor.client)
    }
}
