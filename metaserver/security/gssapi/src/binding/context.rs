//! The session of a client and a server.

use std::ops::Range;
use std::path::Path;
use std::ptr::null_mut;

use super::credentials::Credentials;
use super::library::{Buffer, Handle, KERBEROS, Name, Output, Part, call, library};
use crate::error::{Error, ErrorKind};

/// What a client asks for: detection of replays and of a wrong order, privacy, and integrity.
const CLIENT_FLAGS: u32 = 4 | 8 | 16 | 32;

/// The start of a wrapped message in the form of RFC 4121, which all types of keys but DES and RC4
/// have.
const WRAP_TOKEN: [u8; 2] = [5, 4];

/// Size of a wrapped message from which its copies matter.
const LARGE_MESSAGE: usize = 32 << 10;

/// An established session.
#[derive(Debug)]
pub struct Context(Handle);

// SAFETY: The library lets any thread use a context, one at a time.
unsafe impl Send for Context {}
// SAFETY: Only methods with `&mut self` use the context.
unsafe impl Sync for Context {}

/// A client whose ticket is valid.
#[derive(Debug)]
pub struct Accepted {
    /// The client's full name, as in `joe@REALM`.
    pub principal: String,
    /// The principal that the ticket is for.
    pub service: String,
    /// The token for the client. It is empty if the client expects none.
    pub reply: Vec<u8>,
    pub context: Context,
}

impl Context {
    /// Logs in as `client`, and returns a session with `service` and the token to send to it.
    ///
    /// This blocks while it calls the KDC. The service sends no token back.
    pub fn initiate(keytab: &Path, client: &str, service: &str) -> Result<(Self, Vec<u8>), Error> {
        Self::start(&Credentials::of_client(keytab, client)?, &Name::import(service)?)
    }

    pub(super) fn start(client: &Credentials, service: &Name) -> Result<(Self, Vec<u8>), Error> {
        let (mut context, mut token) = (Self(null_mut()), Output::default());
        let (from, new, to, out) = (client.handle, &mut context.0, service.0, &mut token);
        // SAFETY: The handles are valid, or null for the default. The new context refers to neither.
        call(|gss, minor| unsafe {
            let (init, flags) = (gss.gss_init_sec_context, CLIENT_FLAGS);
            init(minor, from, new, to, &KERBEROS, flags, 0, None, None, None, out, None, None)
        })?;
        Ok((context, token.bytes().to_vec()))
    }

    /// Checks the first token of a client. Kerberos needs no second one.
    pub(crate) fn accept(server: &Credentials, token: &[u8]) -> Result<Accepted, Error> {
        let (mut context, mut reply) = (Self(null_mut()), Output::default());
        let (new, token, out) = (&mut context.0, Buffer::new(token), &mut reply);
        // SAFETY: The credentials are valid, and the library only reads the token.
        call(|gss, minor| unsafe {
            let accept = gss.gss_accept_sec_context;
            accept(minor, new, server.handle, &token, None, None, None, out, None, None, None)
        })?;
        let (mut client, mut service) = (Name::none(), Name::none());
        // SAFETY: The context is established. The names are copies, which `Name` releases.
        call(|gss, minor| unsafe {
            let inquire = gss.gss_inquire_context;
            inquire(minor, context.0, &mut client.0, &mut service.0, None, None, None, None, None)
        })?;
        let reply = reply.bytes().to_vec();
        Ok(Accepted { principal: client.text()?, service: service.text()?, reply, context })
    }

    /// Signs a message, and encrypts it if `private`.
    pub fn wrap(&mut self, message: &[u8], private: bool) -> Result<Vec<u8>, Error> {
        let (input, mut encrypted, mut output) = (Buffer::new(message), 0, Output::default());
        // SAFETY: The context is established, and the library only reads the input.
        call(|gss, minor| unsafe {
            (gss.gss_wrap)(minor, self.0, private.into(), 0, &input, &mut encrypted, &mut output)
        })?;
        require_privacy(private, encrypted != 0)?;
        Ok(output.bytes().to_vec())
    }

    /// Checks the next message of the peer, which must be encrypted if `private`.
    pub fn unwrap(&mut self, wrapped: &[u8], private: bool) -> Result<Vec<u8>, Error> {
        let mut copy = wrapped.to_vec();
        let message = self.unwrap_in_place(&mut copy, private)?;
        Ok(copy[message].to_vec())
    }

    /// Whether [`Self::unwrap_in_place`] needs no further memory. Otherwise it makes two copies.
    pub fn needs_no_copy(wrapped: &[u8]) -> bool {
        wrapped.len() >= LARGE_MESSAGE && wrapped.starts_with(&WRAP_TOKEN)
    }

    /// Like [`Self::unwrap`], but overwrites `wrapped`, and returns where the message is in it.
    pub fn unwrap_in_place(
        &mut self,
        wrapped: &mut [u8],
        private: bool,
    ) -> Result<Range<usize>, Error> {
        let misplaced = || Error::new(ErrorKind::Library, "a message is outside of its buffer");
        let mut encrypted = 0;
        let message = if Self::needs_no_copy(wrapped) {
            let mut parts = [
                Part { kind: Part::STREAM, length: wrapped.len(), start: wrapped.as_mut_ptr() },
                Part { kind: Part::DATA, length: 0, start: null_mut() },
            ];
            // SAFETY: The context is established, and the stream may be written to. The library
            // points the second part into the stream, and allocates nothing for it.
            call(|gss, minor| unsafe {
                (gss.gss_unwrap_iov)(minor, self.0, &mut encrypted, None, &mut parts, 2)
            })?;
            let start = parts[1].start.addr().wrapping_sub(wrapped.as_ptr().addr());
            let message = start..start.saturating_add(parts[1].length);
            wrapped.get(message.clone()).ok_or_else(misplaced)?;
            message
        } else {
            let (input, mut output) = (Buffer::writable(wrapped), Output::default());
            // SAFETY: The context is established, and the input may be written to.
            call(|gss, minor| unsafe {
                (gss.gss_unwrap)(minor, self.0, &input, &mut output, &mut encrypted, None)
            })?;
            let message = 0..output.bytes().len();
            wrapped.get_mut(message.clone()).ok_or_else(misplaced)?.copy_from_slice(output.bytes());
            message
        };
        require_privacy(private, encrypted != 0)?;
        Ok(message)
    }
}

fn require_privacy(required: bool, encrypted: bool) -> Result<(), Error> {
    if required && !encrypted {
        return Err(Error::new(ErrorKind::Refused, "a message is not encrypted"));
    }
    Ok(())
}

impl Drop for Context {
    fn drop(&mut self) {
        if let Ok(gss) = library() {
            // SAFETY: The handle is null, or a context that only `self` owns.
            unsafe { (gss.gss_delete_sec_context)(&mut 0, &mut self.0, None) };
        }
    }
}
