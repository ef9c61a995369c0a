//! The caller context: a text in which a client names its job, and a Router names its client.

use std::borrow::Cow;
use std::net::IpAddr;

use metafs_namespace::CallId;

use crate::call::Call;
use crate::proto::common::RpcCallerContextProto;

/// Bytes that are kept: HDFS's 128 for the job, and room for what a Router puts before it.
const MAX_CONTEXT: usize = 384;
/// As in HDFS, a longer signature is left out (hadoop.caller.context.signature.max.size).
const MAX_SIGNATURE: usize = 40;

/// Frees what is beyond the limits.
pub(crate) fn shorten(given: &mut RpcCallerContextProto) {
    given.signature.take_if(|signature| signature.is_empty() || signature.len() > MAX_SIGNATURE);
    given.context.truncate(MAX_CONTEXT);
    given.context.shrink_to(MAX_CONTEXT);
}

/// The text for the audit log. `None`: the context is empty.
pub(crate) fn text(given: &RpcCallerContextProto) -> Option<String> {
    let parts = [&given.context].into_iter().chain(&given.signature);
    let parts = parts.map(|part| String::from_utf8_lossy(part));
    (!given.context.is_empty()).then(|| Vec::from_iter(parts).join(":"))
}

/// The job that the client has named, without the fields of a Router, which differ in each call.
pub(crate) fn job(given: &RpcCallerContextProto) -> Option<Cow<'_, str>> {
    const KEYS: [&str; 5] = ["clientIp:", "clientPort:", "clientId:", "clientCallId:", "realUser:"];
    let mut rest = &given.context[..];
    while KEYS.iter().any(|key| rest.starts_with(key.as_bytes())) {
        rest = rest.splitn(2, |byte| *byte == b',').nth(1)?;
    }
    (!rest.is_empty()).then(|| String::from_utf8_lossy(rest))
}

/// Returns the first value of a key. A Router puts its own fields before those of its client.
fn field<'c>(context: &'c [u8], key: &str) -> Option<&'c str> {
    let mut fields = context.split(|byte| *byte == b',');
    if context.len() >= MAX_CONTEXT {
        // It may be cut.
        fields.next_back();
    }
    let value = fields.find_map(|field| field.strip_prefix(key.as_bytes())?.strip_prefix(b":"));
    str::from_utf8(value?).ok()
}

fn call_id(context: &[u8]) -> Option<CallId> {
    let client = field(context, "clientId").filter(|digits| digits.len() == 32)?;
    Some(CallId {
        client: u128::from_str_radix(client, 16).ok()?.to_be_bytes(),
        call: field(context, "clientCallId")?.parse().ok().filter(|call| *call >= 0)?,
    })
}

impl Call<'_> {
    /// The context, if a proxy user has sent it. Such a user is trusted to say who the client is.
    fn forwarded(&self) -> Option<&[u8]> {
        let (given, identity) = (self.header.caller_context.as_ref()?, &self.context.identity);
        let sender = identity.real_user.as_ref().unwrap_or(&identity.user);
        self.settings.as_ref().ok()?.proxy_users.contains_key(&**sender).then_some(&*given.context)
    }

    /// The id that the client of a Router has given this call.
    pub(crate) fn forwarded_id(&self) -> Option<CallId> {
        call_id(self.forwarded()?)
    }

    fn forwarded_ip(&self) -> Option<IpAddr> {
        field(self.forwarded()?, "clientIp")?.parse().ok()
    }

    /// The client's own address, also behind a Router. It must not decide any access.
    pub(crate) fn client_host(&self) -> IpAddr {
        self.forwarded_ip().unwrap_or(self.context.ip)
    }

    /// The address near which replicas are placed and read. It must not decide any access.
    pub(crate) fn client_ip(&self) -> IpAddr {
        self.forwarded_ip().unwrap_or_else(|| match self.is_outside() {
            true => self.backend().datanodes().outside_position(self.context.ip),
            false => self.context.ip,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shortened(context: &str, signature: &str) -> RpcCallerContextProto {
        let mut given =
            RpcCallerContextProto { context: context.into(), signature: Some(signature.into()) };
        shorten(&mut given);
        given
    }

    #[test]
    fn the_text_is_bounded() {
        assert_eq!(text(&shortened("job", "sig")).unwrap(), "job:sig");
        assert_eq!(text(&shortened("job", &"s".repeat(41))).unwrap(), "job");
        assert_eq!(text(&shortened(&"j".repeat(1 << 20), "")).unwrap().len(), MAX_CONTEXT);
        assert_eq!(text(&shortened("", "sig")), None);
    }

    #[test]
    fn only_a_whole_id_of_the_router_counts() {
        let id = |text: String| call_id(&shortened(&text, "").context).map(|id| id.call);
        let start = format!("clientId:{:032x},clientCallId:", 1);
        assert_eq!(id(format!("{start}12,clientCallId:3,{}", "j".repeat(999))), Some(12));
        assert_eq!(id(format!("{start}-2")), None);
        assert_eq!(id("clientId:,clientCallId:1".into()), None);
        assert_eq!(id(format!("{},{start}12", "j".repeat(MAX_CONTEXT - start.len() - 2))), None);
    }
}
