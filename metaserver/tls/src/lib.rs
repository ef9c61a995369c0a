//! Certificates and TLS connections of a cluster.
