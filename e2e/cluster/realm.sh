# The hosts of example.com and their realm, for a shell with namespaces of its own.
# shellcheck shell=bash

# name_hosts DIR: gives the hosts loopback addresses. This machine becomes dn-1.example.com.
name_hosts() {
  # It must change neither the name nor the hosts of the real machine.
  [[ -n ${ISOLATED:-} ]] || { echo "this needs root, for namespaces of its own" && return 1; }
  printf '%s\n' '127.0.0.1 dn-1.example.com localhost' '127.0.0.11 meta-1.example.com' \
    '127.0.0.12 meta-2.example.com' '127.0.0.13 meta-3.example.com' \
    '127.0.0.21 nn-1.example.com' '127.0.0.22 nn-2.example.com' >"$1/hosts"
  export no_proxy='*'
  mount --bind "$1/hosts" /etc/hosts && hostname dn-1.example.com
}

# create_realm DIR: creates the database of a KDC, and makes the programs of Kerberos use it.
create_realm() {
  local realm=$1
  export KRB5_CONFIG=$realm/krb5.conf KRB5_KDC_PROFILE=$realm/krb5.conf KRB5CCNAME=$realm/tickets
  export KRB5RCACHEDIR=$realm
  cat >"$KRB5_CONFIG" <<CONF
[libdefaults]
  default_realm = EXAMPLE.COM
  dns_lookup_kdc = false
  udp_preference_limit = 1
[realms]
  EXAMPLE.COM = {
    kdc = 127.0.0.1:88
    kdc_listen = 127.0.0.1:88
    kdc_tcp_listen = 127.0.0.1:88
    database_name = $realm/principals
    key_stash_file = $realm/stash
  }
CONF
  kdb5_util create -s -P "$SRANDOM$SRANDOM"
}
