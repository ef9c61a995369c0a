//! Every operation, with every kind of wrong credentials.

use std::collections::BTreeSet;
use std::io;
use std::sync::Mutex;
use std::time::Duration;

use metafs_auth::Token;

use super::{account, start};

/// They need a permission for their path.
const BY_PERMISSION: &str = "GETFILESTATUS LISTSTATUS LISTSTATUS_BATCH OPEN GETCONTENTSUMMARY \
    GETQUOTAUSAGE GETFILECHECKSUM GET_BLOCK_LOCATIONS GETFILEBLOCKLOCATIONS GETACLSTATUS GETXATTRS \
    LISTXATTRS GETTRASHROOT GETSTORAGEPOLICY GETECPOLICY CHECKACCESS GETLINKTARGET \
    GETFILELINKSTATUS CREATE MKDIRS RENAME SETREPLICATION SETOWNER SETPERMISSION SETTIMES \
    MODIFYACLENTRIES REMOVEDEFAULTACL REMOVEACL SETACL SETXATTR REMOVEXATTR SETSTORAGEPOLICY \
    REMOVEACLENTRIES SATISFYSTORAGEPOLICY SETECPOLICY APPEND CONCAT TRUNCATE UNSETECPOLICY \
    UNSETSTORAGEPOLICY DELETE GETSNAPSHOTDIFF GETSNAPSHOTDIFFLISTING GETSNAPSHOTLIST \
    CREATESNAPSHOT RENAMESNAPSHOT DELETESNAPSHOT";
const FOR_SUPERUSERS: &str =
    "SETQUOTA SETQUOTABYSTORAGETYPE ENABLEECPOLICY DISABLEECPOLICY ALLOWSNAPSHOT DISALLOWSNAPSHOT";
const FOR_RENEWERS: &str = "RENEWDELEGATIONTOKEN CANCELDELEGATIONTOKEN";
const FOR_ALL_USERS: &str = "GETHOMEDIRECTORY GETDELEGATIONTOKEN GETTRASHROOTS GETALLSTORAGEPOLICY \
    GETECPOLICIES GETECCODECS GETSERVERDEFAULTS GETSTATUS GETSNAPSHOTTABLEDIRECTORYLIST";
const UNSUPPORTED: &str = "CREATESYMLINK";

/// What a user gets who has no permission at all.
const TABLE: [(&str, u16, &str); 5] = [
    (BY_PERMISSION, 403, "AccessControlException"),
    (FOR_SUPERUSERS, 403, "AccessControlException"),
    (FOR_RENEWERS, 403, "AccessControlException"),
    (FOR_ALL_USERS, 200, "{"),
    (UNSUPPORTED, 400, "UnsupportedOperationException"),
];

/// Returns a valid request for a file in ann's directory.
pub(super) fn target(op: &str, token: &str) -> String {
    let rights = if op == "REMOVEACLENTRIES" { "" } else { "rwx" };
    let policy = if op == "DISABLEECPOLICY" { "RS-6-3-1024k" } else { "replication" };
    format!(
        "/webhdfs/v1/ann/f?op={op}&token={token}&aclspec=user:eve:{rights}&ecpolicy={policy}\
         &data=true&encoding=text&fsaction=r--&destination=/g&owner=eve&xattr.name=user.a\
         &flag=CREATE&storagepolicy=HOT&sources=/ann/g&newlength=0&namespacequota=9\
         &storagespacequota=9&storagetype=DISK&oldsnapshotname=a&snapshotname=b"
    )
}

#[test]
fn every_operation_has_a_rule_for_a_user_without_permission() {
    let listed = BTreeSet::from_iter(TABLE.iter().flat_map(|row| row.0.split(' ')));
    assert_eq!(listed, metafs_webhdfs::operations().map(|(_, op)| op).collect());
    let server = start();
    server.call_as("ann", "PUT", "/ann?op=MKDIRS&permission=700").expect(200);
    server.call_as("ann", "PUT", "/ann/f?op=CREATE&data=true").expect(201);
    let token = server.token("ann", "");
    for (method, op) in metafs_webhdfs::operations() {
        let (_, status, part) = TABLE.iter().find(|row| row.0.split(' ').any(|o| o == op)).unwrap();
        let answer = server.send(method, &target(op, &token), &account("eve"), b"");
        assert!(answer.status == *status && answer.text().contains(part), "{op} {}", answer.text());
    }
}

static LOG: Mutex<String> = Mutex::new(String::new());

struct Log;

impl io::Write for Log {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        // The other tests log at the same time.
        let line = String::from_utf8_lossy(bytes);
        if line.contains("ugi=intruder") {
            LOG.lock().unwrap().push_str(&line);
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[test]
fn every_operation_with_wrong_credentials_is_refused_and_audited_and_changes_nothing() {
    tracing_subscriber::fmt().with_writer(|| Log).init();
    let server = start();
    server.call_as("hdfs", "PUT", "/ann/f?op=CREATE&data=true").expect(201);
    let expired = server.token("hdfs", "");
    server.backend.advance_time(Duration::from_hours(25));
    let [valid, cancelled] = [(); 2].map(|()| server.token("hdfs", ""));
    let cancel = format!("/?op=CANCELDELEGATIONTOKEN&token={cancelled}");
    server.call_as("hdfs", "PUT", &cancel).expect(200);
    let mut altered = Token::from_url(&valid).unwrap();
    altered.password[0] ^= 1;
    let tokens = [expired, cancelled, altered.to_url(), start().token("hdfs", ""), "AAAA".into()];
    let forged = "u=hdfs&p=hdfs&t=kerberos&e=9999999999999&r=&k=1&s=AAAA";
    let mut cases = vec![
        (String::new(), String::new(), 401),
        (String::new(), "authorization: Bearer wrong.hdfs\r\n".into(), 401),
        (String::new(), "authorization: Negotiate AAAA\r\n".into(), 401),
        (String::new(), format!("authorization: metafs-pass {forged}\r\n"), 401),
        (String::new(), format!("cookie: hadoop.auth=\"{forged}\"\r\n"), 401),
        ("doas=intruder".into(), account("hue"), 403),
        (format!("doas=ann&delegation={valid}"), String::new(), 403),
    ];
    cases.extend(tokens.map(|token| (format!("delegation={token}"), String::new(), 403)));
    let state = || server.backend.peek(|view| Ok(view.totals()?.checksum)).unwrap();
    let before = state();
    for (method, op) in metafs_webhdfs::operations() {
        for (query, headers, status) in &cases {
            let target = format!("{}&user.name=intruder&{query}", target(op, &valid));
            let answer = server.send(method, &target, headers, b"");
            assert_eq!(answer.status, *status, "{op} {query} {headers}");
            let log = std::mem::take(&mut *LOG.lock().unwrap());
            assert_eq!(log.matches("allowed=false").count(), 1, "{op} {query} {headers}");
        }
    }
    let report = server.send("GET", "/fsck?listcorruptfileblocks=1", &account("intruder"), b"");
    assert!(
        report.text().contains("\nAccess denied for user") && report.text().ends_with("FAILED\n")
    );
    assert!(LOG.lock().unwrap().contains("allowed=false"));
    assert_eq!(state(), before);
    server.get(&format!("/?op=LISTSTATUS&delegation={valid}")).expect(200);
}
