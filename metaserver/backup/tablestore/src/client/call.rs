//! Sends a request, and retries it while that is safe and there is time.
//!
//! Every attempt has a new signature, and every response is verified.

use std::sync::Arc;

use bytes::Bytes;
use prost::Message;
use tokio::time::Instant;
use tracing::debug;

use super::Client;
use super::error::{Error, ErrorKind, LimitError};
use crate::error::Retry;
use crate::limits;
use crate::observer::{Attempt, AttemptResult};
use crate::operation::Operation;
use crate::request::{self, Body, Template};
use crate::response::{self, Expected, ResponseError, ServiceResponse};

/// A decoded response, with the id that the service gave the request.
pub(super) struct DecodedResponse<R> {
    pub message: R,
    pub request_id: String,
}

/// Counts the attempts of a request.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct AttemptCounter {
    /// Number of finished attempts.
    pub attempts: u32,
    /// Whether one of them may have taken effect.
    pub unknown: bool,
}

impl AttemptCounter {
    /// Counts a failed attempt, and returns its error.
    pub(super) fn failed(&mut self, operation: Operation, kind: ErrorKind) -> Error {
        self.attempts = self.attempts.saturating_add(1);
        let earlier_unknown = self.unknown;
        self.unknown |= kind.is_unknown();
        Error { operation, attempts: self.attempts, earlier_unknown, kind }
    }
}

impl Client {
    /// The latest time at which a request that starts now must end.
    pub(super) fn deadline(&self) -> Instant {
        Instant::now() + self.inner.config.retry.total
    }

    /// Encodes the body of a request.
    pub(super) fn body(&self, operation: Operation, message: &impl Message) -> Result<Body, Error> {
        let length = message.encoded_len();
        if length > limits::REQUEST_BODY {
            let (what, limit) = ("bytes of a request", limits::REQUEST_BODY);
            return Err(Error::before(operation, LimitError { what, limit, found: length }));
        }
        let bytes = Bytes::from(message.encode_to_vec());
        Ok(Body::new(bytes, self.inner.config.compress_requests_from))
    }

    /// Sends a request until there is a response. `read` converts the response.
    pub(super) async fn call<R: Message + Default, T>(
        &self,
        operation: Operation,
        message: &impl Message,
        idempotent: bool,
        read: impl Fn(R) -> Result<T, ErrorKind>,
    ) -> Result<T, Error> {
        let body = self.body(operation, message)?;
        let deadline = self.deadline();
        let mut counter = AttemptCounter::default();
        loop {
            let retry = counter.attempts > 0;
            let result = self.attempt(operation, &body, deadline, retry).await;
            let kind = match result.and_then(|response| read(response.message)) {
                Ok(value) => return Ok(value),
                Err(kind) => kind,
            };
            let error = counter.failed(operation, kind);
            let throttled = match error.kind.retry() {
                Retry::Always { throttled } => throttled,
                Retry::IfIdempotent if idempotent => false,
                Retry::IfIdempotent | Retry::Never => return Err(error),
            };
            if !self.pause(counter.attempts, throttled, deadline).await {
                return Err(error);
            }
            debug!(%operation, attempts = counter.attempts, error = %error.kind, "retrying");
        }
    }

    /// Waits before the next attempt. Returns false if there must be none.
    pub(super) async fn pause(&self, attempts: u32, throttled: bool, deadline: Instant) -> bool {
        let policy = &self.inner.config.retry;
        if attempts > policy.max_retries {
            return false;
        }
        let pause = policy.pause(attempts.saturating_sub(1), throttled, rand::random());
        let until = Instant::now() + pause;
        if until >= deadline {
            return false;
        }
        tokio::time::sleep_until(until).await;
        true
    }

    /// Sends a request once, and reports the attempt to the observer.
    pub(super) async fn attempt<R: Message + Default>(
        &self,
        operation: Operation,
        body: &Body,
        deadline: Instant,
        retry: bool,
    ) -> Result<DecodedResponse<R>, ErrorKind> {
        let start = Instant::now();
        let mut received = 0;
        let outcome = self.exchange(operation, body, deadline, &mut received).await;
        let result = match &outcome {
            Ok(_) => AttemptResult::Ok,
            Err(ErrorKind::Service(_)) => AttemptResult::ServiceError,
            Err(_) => AttemptResult::Failed,
        };
        let (took, sent) = (start.elapsed(), body.bytes.len());
        let attempt = Attempt { operation, result, retry, took, sent, received };
        self.inner.config.observer.attempt(&attempt);
        outcome
    }

    async fn exchange<R: Message + Default>(
        &self,
        operation: Operation,
        body: &Body,
        deadline: Instant,
        received: &mut usize,
    ) -> Result<DecodedResponse<R>, ErrorKind> {
        let config = &self.inner.config;
        let credentials = config.credentials.credentials()?;
        let now = config.clock.now();
        let key = request::signing_key(&config.signature, &credentials, now);
        let template = Template {
            endpoint: &config.endpoint,
            instance: &config.instance,
            signature: &config.signature,
            compress_responses: config.compress_responses,
        };
        let trace = uuid::Uuid::new_v4().to_string();
        let request =
            request::build(&template, operation, body, &credentials, &key, now, &trace)
                .map_err(|_| ErrorKind::Invalid("a name or credential is not valid in a header"))?;

        let until = (Instant::now() + config.attempt_timeout).min(deadline);
        let response = tokio::time::timeout_at(until, self.inner.transport.send(request)).await;
        let response = match response {
            Err(_) => return Err(ErrorKind::Timeout),
            Ok(Err(error)) => return Err(ErrorKind::Transport(Arc::new(error))),
            Ok(Ok(response)) => response,
        };
        *received = response.body().len();
        let expected = Expected {
            operation,
            access_key_id: &credentials.access_key_id,
            key: &key,
            now: config.clock.now(),
            max_body: config.http.max_response,
        };
        match response::read(response, &expected)? {
            ServiceResponse::Error(error) => Err(error.into()),
            ServiceResponse::Ok { body, request_id } => {
                let message = R::decode(body).map_err(ResponseError::from)?;
                Ok(DecodedResponse { message, request_id })
            }
        }
    }
}
