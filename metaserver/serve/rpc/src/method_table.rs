//! The form of a protocol's table of methods.

/// Declares the methods of a protocol, one on each line:
///
/// ```text
/// method_table! {
///     fn dispatch {
///         "setTimes" audit "setTimes" => write::set_times,
///         "msync" => cluster::msync,
///         "addCachePool" => unsupported(NO_CACHE),
///     }
/// }
/// ```
///
/// A line has the name of the method, its name in HDFS's audit log if HDFS audits it, and its
/// handler. A handler is an `async fn(&mut Call, &[u8]) -> CallResult`. It gets the encoded
/// request, and the argument in the table if there is one.
///
/// The table expands to a function that runs the handler of a method. The function sets
/// `call.method` first, and returns `None` if the protocol has no such method. It boxes the
/// handler's future. Otherwise each call would have the size of the largest one, and copying it
/// takes time. A module with the name of the function lists the methods.
macro_rules! method_table {
    (
        $(#[$attribute:meta])*
        fn $dispatch:ident {
            $(
                $name:literal $(audit $audit:literal)? => $($handler:ident)::+ $(($argument:expr))?,
            )*
        }
    ) => {
        $(#[$attribute])*
        pub(crate) async fn $dispatch(
            call: &mut $crate::call::Call<'_>,
            method: &str,
            request: &[u8],
        ) -> Option<$crate::call::CallResult> {
            match method {
                $(
                    $name => {
                        call.method = $crate::call::Method::new($name) $(.audited_as($audit))?;
                        Some(Box::pin($($handler)::+(call, request $(, $argument)?)).await)
                    }
                )*
                _ => None,
            }
        }

        pub(crate) mod $dispatch {
            pub(crate) const METHODS: &[$crate::call::Method] =
                &[$($crate::call::Method::new($name) $(.audited_as($audit))?,)*];
        }
    };
}

pub(crate) use method_table;
