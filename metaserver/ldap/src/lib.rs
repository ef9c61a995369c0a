//! Users' groups from an LDAP server.
