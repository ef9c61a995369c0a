//! Asks all members for their state. This needs no leader.

use std::time::{Duration, Instant, UNIX_EPOCH};

use axum::body::Bytes;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use futures::future::{join, join_all};
use metafs_frontend::Visitor;
use metafs_namespace::FsError;
use metafs_types::{MemberFields, Phase, Role};
use serde_json::{Value, json};
use tokio::sync::Mutex;

use super::activity::{self, Activity};
use super::member::Member;
use super::problems::{self, Facts};
use super::storage;
use crate::error::not_now;
use crate::host::{Credentials, Host};
use crate::relay::Relay;

/// All visitors share an answer for this time, so their number does not matter to the members.
const MAX_AGE: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(crate) struct Overview(Mutex<Option<(Instant, Bytes)>>);

impl Overview {
    pub async fn get(
        &self,
        host: &dyn Host,
        relay: &Relay,
        activity: &Activity,
        visitor: &Visitor,
    ) -> Result<Response, FsError> {
        let mut last = self.0.lock().await;
        let bytes = match &*last {
            Some((time, bytes)) if time.elapsed() < MAX_AGE => bytes.clone(),
            _ => {
                let bytes = Bytes::from(gather(host, relay, activity, visitor).await?.to_string());
                last.insert((Instant::now(), bytes)).1.clone()
            }
        };
        Ok(([(CONTENT_TYPE, "application/json")], bytes).into_response())
    }
}

async fn gather(
    host: &dyn Host,
    relay: &Relay,
    activity: &Activity,
    visitor: &Visitor,
) -> Result<Value, FsError> {
    let own = host.status().await.ok_or_else(|| not_now("The server is starting."))?;
    let mut others: Vec<&MemberFields> = own.members.values().map(|known| &known.member).collect();
    others.retain(|member| member.name != own.own.name);
    let mut questions = Vec::new();
    for MemberFields { admin, web, .. } in &others {
        let credentials = relay.ask_member::<Credentials>(visitor, web, "local/credentials");
        let of_page = join(relay.ask_member(visitor, web, "activity"), credentials);
        questions.push(join(host.status_of(admin), of_page));
    }
    let (statuses, (samples, credentials)): (Vec<_>, (Vec<_>, Vec<_>)) =
        join_all(questions).await.into_iter().unzip();
    let all = statuses.iter().flatten().chain([&own]);
    let leader = all.filter(|status| status.role == Role::Active).max_by_key(|status| status.term);
    let best = leader.unwrap_or(&own);
    let remote = match best.node_id == own.node_id {
        true => None,
        false => relay.ask_member(visitor, &best.own.web, "local/storage").await,
    };
    let storage = remote.unwrap_or_else(|| storage::totals(host.datanodes()));

    let this = Member::new(&own.own.name, Some(&own), leader);
    let mut members = vec![Member { credentials: host.credentials(), ..this }];
    for ((member, status), credentials) in others.iter().zip(&statuses).zip(credentials) {
        let credentials = credentials.unwrap_or_default();
        members.push(Member { credentials, ..Member::new(&member.name, status.as_ref(), leader) });
    }
    members.sort_by(|a, b| a.name.cmp(&b.name));
    let facts = Facts {
        is_outside: own.phase != Phase::Member && !own.integrity.halted,
        is_in_safe_mode: host.is_in_safe_mode(),
        members: &members,
        storage,
        backup: best.backup.as_ref(),
        keeps_deletions: best.undelete.is_some_and(|kept| kept.deletions > 0),
        now_ms: UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as i64,
    };
    let samples = Vec::from_iter(samples.into_iter().flatten().chain([activity.samples()]));
    Ok(json!({
        "name": host.settings().ok().map(|settings| settings.nameservice.clone()),
        "server": own.own.name,
        "format": best.format_version,
        "health": problems::assess(&facts),
        "members": members,
        "files": best.namespace.files,
        "directories": best.namespace.directories,
        "bytes": best.namespace.bytes,
        "openFiles": best.namespace.open_files,
        "storage": storage,
        "backup": best.backup,
        "undelete": best.undelete,
        "activity": activity::points(&samples),
    }))
}
