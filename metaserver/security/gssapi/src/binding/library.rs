//! Loads the library, and owns what it allocates.

use std::ffi::{c_char, c_int, c_void};
use std::marker::PhantomData;
use std::path::Path;
use std::ptr::{null, null_mut};
use std::sync::LazyLock;
use std::{env, fs, slice};

use crate::error::{Error, ErrorKind};

const FILE: &str = "libgssapi_krb5.so.2";

/// The major status of a call that needs another token from the peer.
const CONTINUE_NEEDED: u32 = 1;
/// The major status that leaves the cause to the minor one.
const FAILURE: u32 = 13 << 16;

/// A name, credentials, a context or a cache.
pub(super) type Handle = *mut c_void;

/// A borrowed array after its length, which is the form of most of the library's structures.
#[repr(C)]
pub(super) struct Array<'a, Length, T>(Length, *const T, PhantomData<&'a T>);

/// `gss_buffer_desc`
pub(super) type Buffer<'a> = Array<'a, usize, u8>;
/// `gss_OID_desc`
pub(super) type Oid = Array<'static, u32, u8>;
/// `gss_OID_set_desc`
pub(super) type OidSet<'a> = Array<'a, usize, Oid>;
/// `gss_key_value_set_desc`
pub(super) type Store<'a> = Array<'a, u32, [*const c_char; 2]>;

impl<'a, T> Array<'a, usize, T> {
    pub(super) const fn new(items: &'a [T]) -> Self {
        Self(items.len(), items.as_ptr(), PhantomData)
    }

    pub(super) const fn writable(items: &'a mut [T]) -> Self {
        Self(items.len(), items.as_mut_ptr(), PhantomData)
    }
}

impl<'a, T> Array<'a, u32, T> {
    pub(super) const fn new(items: &'a [T]) -> Self {
        Self(items.len() as u32, items.as_ptr(), PhantomData)
    }
}

/// `gss_iov_buffer_desc`
#[repr(C)]
pub(super) struct Part {
    pub(super) kind: u32,
    pub(super) length: usize,
    pub(super) start: *mut u8,
}

impl Part {
    /// The kind of a message.
    pub(super) const DATA: u32 = 1;
    /// The kind of a whole wrapped message.
    pub(super) const STREAM: u32 = 10;
}

/// 1.2.840.113554.1.2.2
pub(super) const KERBEROS: Oid = Oid::new(b"\x2a\x86\x48\x86\xf7\x12\x01\x02\x02");
/// 1.3.6.1.5.5.2
pub(super) const SPNEGO: Oid = Oid::new(b"\x2b\x06\x01\x05\x05\x02");
/// 1.2.840.113554.1.2.2.1. A name of this type causes no lookup in the DNS.
const PRINCIPAL_NAME: Oid = Oid::new(b"\x2a\x86\x48\x86\xf7\x12\x01\x02\x02\x01");
/// 1.2.840.113554.1.2.1.4. `krb5.conf` decides on the realm, and on lookups in the DNS.
const SERVICE_AT_HOST: Oid = Oid::new(b"\x2a\x86\x48\x86\xf7\x12\x01\x02\x01\x04");

/// Declares the functions. Each one of GSSAPI takes the minor status first.
macro_rules! functions {
    ($($name:ident($($argument:ty),*) $(-> $result:ty)?;)*) => {
        pub(super) struct Library {
            $(pub(super) $name: unsafe extern "C" fn($($argument),*) $(-> $result)?,)*
            _loaded: libloading::Library,
        }

        fn load() -> Result<Library, libloading::Error> {
            // SAFETY: The library's initializers have no preconditions. The signatures are those
            // of its headers, and it stays loaded for as long as the pointers exist.
            unsafe {
                let loaded = libloading::Library::new(FILE)?;
                Ok(Library {
                    $($name: *loaded.get(stringify!($name).as_bytes())?,)*
                    _loaded: loaded,
                })
            }
        }
    };
}

/// An optional argument that metafs leaves null.
type Unused = Option<&'static mut c_void>;

functions! {
    gss_accept_sec_context(
        &mut u32, &mut Handle, Handle, &Buffer, Unused, Unused, Unused, &mut Output, Unused,
        Unused, Unused
    ) -> u32;
    gss_acquire_cred_from(
        &mut u32, Handle, u32, &OidSet, c_int, &Store, &mut Handle, Unused, Unused
    ) -> u32;
    gss_delete_sec_context(&mut u32, &mut Handle, Unused) -> u32;
    gss_display_name(&mut u32, Handle, &mut Output, Unused) -> u32;
    gss_display_status(&mut u32, u32, c_int, Unused, &mut u32, &mut Output) -> u32;
    gss_import_name(&mut u32, &Buffer, &Oid, &mut Handle) -> u32;
    gss_init_sec_context(
        &mut u32, Handle, &mut Handle, Handle, &Oid, u32, u32, Unused, Unused, Unused,
        &mut Output, Unused, Unused
    ) -> u32;
    gss_inquire_context(
        &mut u32, Handle, &mut Handle, &mut Handle, Unused, Unused, Unused, Unused, Unused
    ) -> u32;
    gss_release_buffer(&mut u32, &mut Output) -> u32;
    gss_release_cred(&mut u32, &mut Handle) -> u32;
    gss_release_name(&mut u32, &mut Handle) -> u32;
    gss_set_neg_mechs(&mut u32, Handle, &OidSet) -> u32;
    gss_unwrap(&mut u32, Handle, &Buffer, &mut Output, &mut c_int, Unused) -> u32;
    gss_unwrap_iov(&mut u32, Handle, &mut c_int, Unused, &mut [Part; 2], c_int) -> u32;
    gss_wrap(&mut u32, Handle, c_int, u32, &Buffer, &mut c_int, &mut Output) -> u32;
    krb5_cc_destroy(Handle, Handle) -> i32;
    krb5_cc_resolve(Handle, *const c_char, &mut Handle) -> i32;
    krb5_free_context(Handle);
    krb5_init_context(&mut Handle) -> i32;
}

pub(super) fn library() -> Result<&'static Library, Error> {
    static LIBRARY: LazyLock<Result<Library, libloading::Error>> = LazyLock::new(load);
    LIBRARY.as_ref().map_err(|error| {
        let message = format!(
            "cannot load MIT's Kerberos library (package libgssapi-krb5-2 or krb5-libs): {error}"
        );
        Error::new(ErrorKind::Library, message)
    })
}

/// Makes the library read `path` instead of `/etc/krb5.conf`.
///
/// # Errors
/// The process has several threads. The library takes the path only from the environment.
pub fn use_config(path: &Path) -> Result<(), Error> {
    const VARIABLE: &str = "KRB5_CONFIG";
    if env::var_os(VARIABLE).is_some_and(|present| present == path) {
        return Ok(());
    }
    let is_alone = fs::read_dir("/proc/self/task").is_ok_and(|threads| threads.count() == 1);
    if !is_alone || path.as_os_str().as_encoded_bytes().contains(&0) {
        let message = format!("cannot use {path:?}: start the process with {VARIABLE} set to it");
        return Err(Error::new(ErrorKind::Library, message));
    }
    // SAFETY: There is no other thread that could read the environment.
    unsafe { env::set_var(VARIABLE, path) };
    Ok(())
}

/// Runs a function that sets a minor status and returns a major one.
///
/// Each status but "complete" is an error, also that of a message that is repeated or out of order.
pub(super) fn call(function: impl FnOnce(&Library, &mut u32) -> u32) -> Result<(), Error> {
    let (library, mut minor) = (library()?, 0);
    let status = match function(library, &mut minor) {
        0 => return Ok(()),
        CONTINUE_NEEDED => {
            return Err(Error::new(ErrorKind::Refused, "the token has no Kerberos ticket"));
        }
        major => major,
    };
    let text = |status, kind| {
        let mut text = Output::default();
        // SAFETY: All arguments are values or references. This thread has the details of the error.
        unsafe { (library.gss_display_status)(&mut 0, status, kind, None, &mut 0, &mut text) };
        String::from_utf8_lossy(text.bytes()).into_owned()
    };
    let cause = (minor != 0).then(|| text(minor, 2));
    let cause = cause.filter(|cause| !["", "Success", "Unknown error"].contains(&cause.as_str()));
    Err(Error::from_library(&match cause {
        Some(cause) if status == FAILURE => cause,
        Some(cause) => format!("{}: {cause}", text(status, 1)),
        None => text(status, 1),
    }))
}

/// A `gss_buffer_desc` that the library fills.
#[repr(C)]
pub(super) struct Output {
    length: usize,
    value: *const u8,
}

impl Default for Output {
    fn default() -> Self {
        Self { length: 0, value: null() }
    }
}

impl Output {
    pub(super) fn bytes(&self) -> &[u8] {
        if self.value.is_null() {
            return &[];
        }
        // SAFETY: The library has written this many bytes, which live until `self` is dropped.
        unsafe { slice::from_raw_parts(self.value, self.length) }
    }
}

impl Drop for Output {
    fn drop(&mut self) {
        if let Ok(gss) = library() {
            // SAFETY: The buffer is empty, or the library has allocated it.
            unsafe { (gss.gss_release_buffer)(&mut 0, self) };
        }
    }
}

/// A principal, or null for any.
pub(super) struct Name(pub(super) Handle);

impl Name {
    pub(super) fn none() -> Self {
        Self(null_mut())
    }

    pub(super) fn import(principal: &str) -> Result<Self, Error> {
        Self::of_type(principal, &PRINCIPAL_NAME)
    }

    pub(super) fn of_service(service: &str, host: &str) -> Result<Self, Error> {
        Self::of_type(&format!("{service}@{host}"), &SERVICE_AT_HOST)
    }

    fn of_type(text: &str, kind: &Oid) -> Result<Self, Error> {
        let (mut name, text) = (Self::none(), Buffer::new(text.as_bytes()));
        // SAFETY: The library copies the text and the type.
        call(|gss, minor| unsafe { (gss.gss_import_name)(minor, &text, kind, &mut name.0) })?;
        Ok(name)
    }

    pub(super) fn text(&self) -> Result<String, Error> {
        let mut text = Output::default();
        // SAFETY: The handle is a name, or null, which is an error.
        call(|gss, minor| unsafe { (gss.gss_display_name)(minor, self.0, &mut text, None) })?;
        String::from_utf8(text.bytes().to_vec())
            .map_err(|_| Error::new(ErrorKind::Refused, "the principal is not UTF-8"))
    }
}

impl Drop for Name {
    fn drop(&mut self) {
        if let Ok(gss) = library() {
            // SAFETY: The handle is null, or a name that only `self` owns.
            unsafe { (gss.gss_release_name)(&mut 0, &mut self.0) };
        }
    }
}
