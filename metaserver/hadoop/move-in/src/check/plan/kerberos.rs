//! Translates authentication, the protection of connections, and TLS.

use metafs_hdfs_storage::configuration::Error;
use serde_json::json;

use super::Field::Security;
use super::{Plan, Target, limits, set};
use crate::check::finding::Finding;

const AUTHENTICATION: &str = "hadoop.security.authentication";
const PRINCIPAL: &str = "dfs.namenode.kerberos.principal";

impl Plan<'_> {
    pub fn has_kerberos(&self) -> bool {
        self.server["security"].get("kerberos").is_some()
    }

    pub(super) fn security(&mut self, principals: Vec<Result<String, Error>>) -> Result<(), Error> {
        let method = self.configuration.get(AUTHENTICATION)?.map(|name| name.to_ascii_lowercase());
        self.carried.insert(AUTHENTICATION.into(), "whether there is security.kerberos".into());
        match method.as_deref() {
            None | Some("simple") => {}
            Some("kerberos") => {
                self.kerberos(&principals.into_iter().collect::<Result<Vec<_>, _>>()?)?
            }
            Some(_) => {
                let problem = "metafs has only Hadoop's methods simple and kerberos";
                let finding = Finding::new("Authentication", problem, "Change HDFS to one of them");
                self.findings.stop(finding.of([AUTHENTICATION]));
            }
        }
        self.block_tokens()?;
        self.tls()
    }

    fn kerberos(&mut self, principals: &[String]) -> Result<(), Error> {
        self.own_principals(principals)?;
        let key = "dfs.datanode.kerberos.principal";
        match self.configuration.get(key)? {
            Some(principal) => {
                let patterns = [principal.replace("/_HOST@", "/*@")];
                self.carry(&[key], Security("kerberos.dataNodePrincipals"), json!(patterns));
            }
            None => self.findings.stop_unless_accepted(Finding::new(
                "DataNodePrincipal",
                format!(
                    "{key} is missing, and metafs admits only DataNodes whose principal it knows"
                ),
                "Set security.kerberos.dataNodePrincipals in the written file, with `*` in place \
                 of _HOST, as in [dn/*@EXAMPLE.COM]",
            )),
        }
        let key = "hadoop.security.auth_to_local";
        if let Some(rules) = self.configuration.get(key)? {
            let lines = rules.lines().map(|line| line.trim().replace('\t', " "));
            let lines: Vec<_> = lines.filter(|line| !line.is_empty()).collect();
            self.carry(&[key], Security("kerberos.authToLocal"), lines);
        }
        let key = "hadoop.http.authentication.type";
        if self.configuration.get(key)?.is_some_and(|name| name.eq_ignore_ascii_case("kerberos")) {
            self.carried.insert(key.into(), "whether there is security.kerberos".into());
        }
        self.protection()?;
        self.numbers(&limits::OF_KERBEROS)?;
        self.kerberos_files();
        Ok(())
    }

    fn own_principals(&mut self, principals: &[String]) -> Result<(), Error> {
        let first = principals.first().ok_or_else(|| Error::key(PRINCIPAL, "is missing"))?;
        let principal = match (first.split_once('/'), first.rsplit_once('@')) {
            (Some((service, _)), Some((_, realm))) if principals.iter().any(|it| it != first) => {
                format!("{service}/_HOST@{realm}")
            }
            _ => first.clone(),
        };
        let is_own = |key: &&str| key.starts_with(PRINCIPAL) && !key.ends_with(".pattern");
        let keys: Vec<_> = self.configuration.keys().filter(is_own).collect();
        self.carry(&keys, Security("kerberos.principal"), principal);
        // Without the field, a server accepts each principal HTTP/HOST of its keytab.
        for key in [
            "dfs.web.authentication.kerberos.principal",
            "dfs.namenode.kerberos.internal.spnego.principal",
        ] {
            self.carried
                .insert(key.to_owned(), "each principal HTTP/HOST of the keytab".to_owned());
        }
        Ok(())
    }

    fn protection(&mut self) -> Result<(), Error> {
        let data = "dfs.data.transfer.protection";
        for (key, field) in
            [("hadoop.rpc.protection", "protection"), (data, "dataTransferProtection")]
        {
            let list = self.configuration.list(key)?;
            if !list.is_empty() {
                let list: Vec<_> = list.iter().map(|name| name.to_ascii_lowercase()).collect();
                self.carry(&[key], Security(field), list);
            }
        }
        if !self.encryption()? && self.configuration.list(data)?.is_empty() {
            self.findings.warn(Finding::new(
                "PrivilegedPorts",
                "The DataNodes rely on privileged ports, and metafs is tested only with SASL",
                format!(
                    "Set {data} for clients first. Then restart HDFS with that key, \
                     dfs.http.policy=HTTPS_ONLY, and a port above 1023 in dfs.datanode.address: on \
                     a privileged port, a DataNode skips SASL"
                ),
            ));
        }
        Ok(())
    }

    fn kerberos_files(&mut self) {
        let secret = format!("{}-keytab", self.name);
        set(&mut self.server, "security.kerberos.keytab", "{name}.keytab");
        set(&mut self.spec, "security.kerberos.keytabSecret.name", secret.as_str());
        let remedy = match self.target {
            Target::Standalone => {
                "Save the keytab of each server as NAME.keytab, beside server.yaml".into()
            }
            Target::Kubernetes { krb5_conf: Some(text) } => {
                set(&mut self.spec, "security.kerberos.krb5Conf", text.as_str());
                self.refuse_includes(text);
                format!(
                    "Put it into the Secret {secret}, under the key keytab. Give all servers one \
                     DNS name in spec.external.host. Use that name as HOST, and in place of _HOST \
                     in spec.security.kerberos.principal. If the servers have several names, \
                     choose one, and give clients and DataNodes a pattern such as nn/*@EXAMPLE.COM \
                     in {PRINCIPAL}.pattern and hadoop.security.service.user.name.key.pattern"
                )
            }
            Target::Kubernetes { krb5_conf: None } => {
                let problem = "A MetadataCluster with Kerberos contains the text of krb5.conf";
                return self.findings.stop(Finding::new("Krb5Conf", problem, "Pass --krb5-conf"));
            }
        };
        let problem = "The servers need a keytab with their principal, and with HTTP/HOST";
        self.findings.warn(Finding::new("Keytab", problem, remedy));
    }

    /// Kerberos fails in a pod that lacks an included file.
    fn refuse_includes(&mut self, krb5_conf: &str) {
        let includes = krb5_conf.lines().filter(|line| {
            matches!(line.split_whitespace().next(), Some("include" | "includedir"))
        });
        let finding = Finding::new(
            "Krb5Conf",
            "krb5.conf includes other files, which pods do not have",
            "Pass a copy as --krb5-conf, with what the realm needs from these files in place of \
             these lines",
        )
        .of(includes);
        if finding.count > 0 {
            self.findings.stop(finding);
        }
    }

    fn tls(&mut self) -> Result<(), Error> {
        let key = "dfs.http.policy";
        let policy = self.configuration.get(key)?.map(|name| name.to_ascii_uppercase());
        let (has_tls, is_only) = match policy.as_deref() {
            None | Some("HTTP_ONLY") => (false, false),
            Some("HTTP_AND_HTTPS") => (true, false),
            Some("HTTPS_ONLY") => (true, true),
            Some(_) => {
                return Err(Error::key(key, "must be HTTP_ONLY, HTTPS_ONLY or HTTP_AND_HTTPS"));
            }
        };
        self.carry(&[key], Security("tls.httpsOnly"), is_only);
        if !has_tls {
            self.server["security"].as_object_mut().map(|security| security.remove("tls"));
            return Ok(());
        }
        for (field, file) in [("certFile", "tls.crt"), ("keyFile", "tls.key"), ("caFile", "ca.crt")]
        {
            set(&mut self.server, &format!("security.tls.{field}"), format!("tls/{file}"));
        }
        let remedy = match self.is_for_kubernetes() {
            true => format!(
                "Let clients trust the operator's CA. Or name a Secret with tls.crt, tls.key and \
                 ca.crt in spec.security.tls.secretName. That certificate must allow server and \
                 client authentication, for the external hosts and for \
                 *.{}-members.NAMESPACE.svc.cluster.local",
                self.name
            ),
            false => {
                "Save it as tls/tls.crt, with tls/tls.key and tls/ca.crt, beside server.yaml".into()
            }
        };
        let problem = "The servers need a certificate in PEM that the clients of HTTPS trust";
        self.findings.warn(Finding::new("Certificate", problem, remedy));
        Ok(())
    }
}
