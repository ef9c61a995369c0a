//! The session of a client and a server.

use std::path::Path;
use std::ptr::null_mut;

use super::credentials::Credentials;
use super::library::{Buffer, Handle, KERBEROS, Name, Output, call, library};
use crate::error::{Error, ErrorKind};

/// What a client asks for: detection of replays and of a wrong order, privacy, and integrity.
const CLIENT_FLAGS: u32 = 4 | 8 | 16 | 32;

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
        let (client, service) = (Credentials::of_client(keytab, client)?, Name::import(service)?);
        let (mut context, mut token) = (Self(null_mut()), Output::default());
        let (from, new, to, out) = (client.handle, &mut context.0, service.0, &mut token);
        // SAFETY: The handles are valid. The new context refers to neither.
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
        // The library may rearrange the bytes of the input.
        let mut copy = wrapped.to_vec();
        let (input, mut encrypted, mut output) =
            (Buffer::writable(&mut copy), 0, Output::default());
        // SAFETY: The context is established, and the input may be written to.
        call(|gss, minor| unsafe {
            (gss.gss_unwrap)(minor, self.0, &input, &mut output, &mut encrypted, None)
        })?;
        require_privacy(private, encrypted != 0)?;
        output.bytes().clone_into(&mut copy);
        Ok(copy)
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
