//! The end of the mechanism GSSAPI, in which client and server agree on a protection.
//!
//! Each sends four signed bytes: protections as bits, and the size of its buffer. The client may
//! append the name of a user.

use std::ops::Range;

use metafs_gssapi::{Accepted, Context};

use crate::error::SaslError;
use crate::layer::{Layer, MAX_WRAPPED, Session};
use crate::protection::Protection;

/// The result of the exchange.
#[derive(Debug)]
pub struct Agreement {
    /// `None`: authentication only.
    pub layer: Option<Layer>,
    /// Whether both sides have also named authentication only, so that the client need not wrap.
    ///
    /// The Go client names all that was offered. It then expects the strongest protection for
    /// responses, and uses none for its requests.
    pub allows_unwrapped: bool,
}

/// Returns the server's challenge.
pub fn offer(client: &mut Accepted, allowed: &[Protection]) -> Result<Vec<u8>, SaslError> {
    Ok(client.context.wrap(&encode(allowed), false)?)
}

/// Checks the client's response to the [`offer`].
pub fn agree(
    mut client: Accepted,
    allowed: &[Protection],
    response: &[u8],
) -> Result<Agreement, SaslError> {
    let response = client.context.unwrap(response, false)?;
    let (bits, buffer, user) = decode(&response)?;
    if !user.is_empty() && user != client.principal.as_bytes() {
        return Err(SaslError::OtherUser);
    }
    let is_named = |protection: Protection| bits & protection.bit() != 0;
    let weakest = Protection::Authentication;
    Ok(Agreement {
        layer: layer(client.context, Protection::agree(allowed, is_named)?, buffer),
        allows_unwrapped: allowed.contains(&weakest) && is_named(weakest),
    })
}

/// Returns the response of a client that asks for `protection`, whether it was offered or not.
pub fn choose(
    mut context: Context,
    protection: Protection,
    offer: &[u8],
) -> Result<(Vec<u8>, Option<Layer>), SaslError> {
    let (_, buffer, _) = decode(&context.unwrap(offer, false)?)?;
    Ok((context.wrap(&encode(&[protection]), false)?, layer(context, protection, buffer)))
}

/// Returns the response of a client that takes the strongest of `allowed` in the offer.
pub fn choose_among(
    mut context: Context,
    allowed: &[Protection],
    offer: &[u8],
) -> Result<(Vec<u8>, Option<Layer>), SaslError> {
    let (bits, buffer, _) = decode(&context.unwrap(offer, false)?)?;
    let protection = Protection::agree(allowed, |protection| bits & protection.bit() != 0)?;
    Ok((context.wrap(&encode(&[protection]), false)?, layer(context, protection, buffer)))
}

fn encode(protections: &[Protection]) -> [u8; 4] {
    let [.., high, middle, low] = MAX_WRAPPED.to_be_bytes();
    [protections.iter().fold(0, |bits, protection| bits | protection.bit()), high, middle, low]
}

/// Returns the bits, the size of the buffer, and the user.
fn decode(message: &[u8]) -> Result<(u8, usize, &[u8]), SaslError> {
    let [bits, high, middle, low, ref user @ ..] = *message else {
        return Err(SaslError::Malformed("the choice of a protection has less than four bytes"));
    };
    Ok((bits, u32::from_be_bytes([0, high, middle, low]) as usize, user))
}

fn layer(context: Context, protection: Protection, buffer: usize) -> Option<Layer> {
    let session = KerberosSession { context, private: protection == Protection::Privacy };
    (protection > Protection::Authentication).then(|| Layer::new(session, protection, buffer))
}

struct KerberosSession {
    context: Context,
    private: bool,
}

impl Session for KerberosSession {
    fn wrap(&mut self, message: &[u8]) -> Result<Vec<u8>, SaslError> {
        Ok(self.context.wrap(message, self.private)?)
    }

    fn needs_no_copy(&self, wrapped: &[u8]) -> bool {
        Context::needs_no_copy(wrapped)
    }

    fn unwrap_in_place(&mut self, wrapped: &mut [u8]) -> Result<Range<usize>, SaslError> {
        Ok(self.context.unwrap_in_place(wrapped, self.private)?)
    }
}
