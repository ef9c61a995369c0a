//! Credentials from a keytab.

use std::ffi::{CStr, CString, c_int};
use std::path::Path;
use std::ptr::null_mut;
use std::sync::atomic::{AtomicU64, Ordering};

use super::library::{Handle, KERBEROS, Name, Oid, OidSet, SPNEGO, Store, call, library};
use crate::error::{Error, ErrorKind};

const INITIATE: c_int = 1;
const ACCEPT: c_int = 2;
const INDEFINITE: u32 = u32::MAX;

/// The forms in which a client may send its ticket.
///
/// The library has more mechanisms. With one of them, clients could make the server call a KDC.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mechanisms {
    Kerberos,
    KerberosOrSpnego,
}

pub(crate) struct Credentials {
    pub(super) handle: Handle,
    /// The name of the cache in memory that has a client's tickets.
    tickets: Option<CString>,
}

impl Credentials {
    /// The credentials of a server. Without `principal`, they are those of all in the keytab.
    pub(crate) fn of_server(
        keytab: &Path,
        replay_cache: Option<&Path>,
        principal: Option<&str>,
        mechanisms: Mechanisms,
    ) -> Result<Self, Error> {
        let mut store = vec![(c"keytab", location("FILE:", keytab)?)];
        if let Some(file) = replay_cache {
            store.push((c"rcache", location("file2:", file)?));
        }
        let name = principal.map_or(Ok(Name::none()), Name::import)?;
        let empty = Self { handle: null_mut(), tickets: None };
        if mechanisms == Mechanisms::Kerberos {
            return empty.acquire(&name, &[KERBEROS], ACCEPT, &store);
        }
        let credentials = empty.acquire(&name, &[KERBEROS, SPNEGO], ACCEPT, &store)?;
        // SAFETY: The handle is valid, and the library copies the set.
        call(|gss, minor| unsafe {
            (gss.gss_set_neg_mechs)(minor, credentials.handle, &OidSet::new(&[KERBEROS]))
        })?;
        Ok(credentials)
    }

    /// The library then uses the ticket cache of the process, or its default client keytab.
    pub(super) fn of_process() -> Self {
        Self { handle: null_mut(), tickets: None }
    }

    /// Logs in at the KDC.
    pub(super) fn of_client(keytab: &Path, principal: &str) -> Result<Self, Error> {
        static LOGINS: AtomicU64 = AtomicU64::new(0);
        let number = LOGINS.fetch_add(1, Ordering::Relaxed).to_string();
        let tickets = location("MEMORY:metafs-", number.as_ref())?;
        let store = [(c"client_keytab", location("FILE:", keytab)?), (c"ccache", tickets.clone())];
        let empty = Self { handle: null_mut(), tickets: Some(tickets) };
        empty.acquire(&Name::import(principal)?, &[KERBEROS], INITIATE, &store)
    }

    fn acquire(
        mut self,
        name: &Name,
        mechanisms: &[Oid],
        usage: c_int,
        store: &[(&CStr, CString)],
    ) -> Result<Self, Error> {
        let pairs = Vec::from_iter(store.iter().map(|(key, value)| [key.as_ptr(), value.as_ptr()]));
        let (set, store, out) = (OidSet::new(mechanisms), Store::new(&pairs), &mut self.handle);
        // SAFETY: The strings end with a zero and outlive the call. The library keeps no argument.
        call(|gss, minor| unsafe {
            let acquire = gss.gss_acquire_cred_from;
            acquire(minor, name.0, INDEFINITE, &set, usage, &store, out, None, None)
        })?;
        Ok(self)
    }
}

impl Drop for Credentials {
    fn drop(&mut self) {
        let Ok(gss) = library() else { return };
        // SAFETY: The handle is null, or credentials that only `self` owns.
        unsafe { (gss.gss_release_cred)(&mut 0, &mut self.handle) };
        let Some(tickets) = &self.tickets else { return };
        let (mut context, mut cache) = (null_mut(), null_mut());
        // SAFETY: Each handle is used only after it was created, and is freed once.
        unsafe {
            if (gss.krb5_init_context)(&mut context) == 0 {
                if (gss.krb5_cc_resolve)(context, tickets.as_ptr(), &mut cache) == 0 {
                    (gss.krb5_cc_destroy)(context, cache);
                }
                (gss.krb5_free_context)(context);
            }
        }
    }
}

/// Returns the library's name for a keytab or a cache of this kind.
fn location(kind: &str, path: &Path) -> Result<CString, Error> {
    CString::new([kind.as_bytes(), path.as_os_str().as_encoded_bytes()].concat())
        .map_err(|_| Error::new(ErrorKind::Keytab, format!("the path {path:?} has a zero byte")))
}
