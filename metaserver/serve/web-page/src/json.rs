//! Answers in JSON, which count against the memory of clients until they are sent.

use axum::body::Bytes;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use metafs_namespace::{ErrorKind, FsError};
use metafs_ports::{Client, MemoryReservation};
use serde::Serialize;

use crate::error::not_now;

struct Reserved {
    bytes: Vec<u8>,
    _reservation: MemoryReservation,
}

impl AsRef<[u8]> for Reserved {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

pub(crate) fn answer(value: &impl Serialize, client: &Client) -> Result<Response, FsError> {
    let bytes =
        serde_json::to_vec(value).map_err(|e| FsError::new(ErrorKind::Io, e.to_string()))?;
    let mut reservation = client.reservation();
    if !reservation.try_resize(bytes.len()) {
        return Err(not_now("The server has no memory for a large answer at the moment."));
    }
    let body = Bytes::from_owner(Reserved { bytes, _reservation: reservation });
    Ok(([(CONTENT_TYPE, "application/json")], body).into_response())
}
