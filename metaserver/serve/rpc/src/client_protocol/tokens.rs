//! Delegation tokens. The audit log shows a token's identifier in place of a path.

use metafs_auth::{Identifier, Token, tokens};

use super::cluster;
use crate::call::{Call, CallResult, decode, encode};
use crate::error::RpcError;
use crate::proto::common::{
    CancelDelegationTokenRequestProto, GetDelegationTokenRequestProto,
    GetDelegationTokenResponseProto, RenewDelegationTokenRequestProto,
    RenewDelegationTokenResponseProto, TokenProto,
};

pub(super) async fn get(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    if !call.backend().security().is_on() {
        call.method.audit = None;
        return cluster::empty_response(call, request).await;
    }
    let GetDelegationTokenRequestProto { renewer } = decode(request)?;
    let Token { identifier, password, kind, service } =
        tokens::issue(call.backend(), &call.context.identity, &renewer).await?;
    call.set_audit_path(&Identifier::decode(&identifier)?.to_string());
    let token = Some(TokenProto { identifier, password, kind, service });
    encode(&GetDelegationTokenResponseProto { token })
}

pub(super) async fn renew(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let token = received(call, decode::<RenewDelegationTokenRequestProto>(request)?.token)?;
    let expires_ms = tokens::renew(call.backend(), &call.context.identity, &token).await?;
    encode(&RenewDelegationTokenResponseProto { new_expiry_time: expires_ms.cast_unsigned() })
}

pub(super) async fn cancel(call: &mut Call<'_>, request: &[u8]) -> CallResult {
    let token = received(call, decode::<CancelDelegationTokenRequestProto>(request)?.token)?;
    tokens::cancel(call.backend(), &call.context.identity, &token).await?;
    Ok(Vec::new())
}

/// Converts the token of a request, and notes it for the audit log.
fn received(call: &mut Call<'_>, token: TokenProto) -> Result<Token, RpcError> {
    if !call.backend().security().is_on() {
        return Err(RpcError::unsupported(format!(
            "{} is not supported: this cluster uses simple authentication and issues no \
             delegation tokens",
            call.method.name
        )));
    }
    let TokenProto { identifier, password, kind, service } = token;
    call.set_audit_path(&Identifier::decode(&identifier)?.to_string());
    Ok(Token { identifier, password, kind, service })
}
