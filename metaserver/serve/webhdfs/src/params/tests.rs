use proptest::prelude::*;

use super::*;

fn message<T: std::fmt::Debug>(result: Result<T, WebHdfsError>) -> String {
    result.unwrap_err().message
}

#[test]
fn names_and_booleans_are_case_insensitive_and_the_first_value_wins() {
    let params = Params::parse("OP=ls&Recursive=True&recursive=false&x&&y=a+b%2Bc").unwrap();
    assert_eq!(params.get("op"), Some("ls"));
    assert!(params.boolean("recursive", false).unwrap());
    assert_eq!(params.get("x"), None);
    assert_eq!(params.get("y"), Some("a b+c"));
    assert_eq!(
        message(params.boolean("op", false)),
        "Invalid value for webhdfs parameter \"op\": Failed to parse \"ls\" to Boolean."
    );
}

#[test]
fn numbers_have_the_ranges_and_messages_of_hadoop() {
    let params = Params::parse(
        "permission=7777&p8=9&p=1777&offset=-1&length=null&replication=40000&\
         n=99999999999999999999",
    )
    .unwrap();
    assert_eq!(params.permission("p").unwrap(), Some(0o1777));
    assert_eq!(
        message(params.permission("permission")),
        "Invalid value for webhdfs parameter \"permission\": \
         Invalid parameter range: permission = 7777 > 1777"
    );
    assert_eq!(
        message(params.permission("p8")),
        "Invalid value for webhdfs parameter \"p8\": \
         Failed to parse \"9\" as a radix-8 short integer."
    );
    assert_eq!(
        message(params.long("offset", 0, i64::MAX)),
        "Invalid value for webhdfs parameter \"offset\": \
         Invalid parameter range: offset = -1 < 0"
    );
    assert_eq!(params.long("length", 0, i64::MAX).unwrap(), None);
    assert!(message(params.short("replication", 1)).contains("radix-10 short integer"));
    assert!(message(params.long("n", 0, i64::MAX)).contains("radix-10 long integer"));
}

#[test]
fn users_and_acls_may_have_the_names_that_rpc_accepts() {
    for (sent, user) in [("_j.o-e$", "_j.o-e$"), ("123", "123"), ("a+b", "a b"), ("joe@R", "joe")] {
        let query = format!("user.name={sent}");
        assert_eq!(Params::parse(&query).unwrap().user().unwrap(), Some(user));
    }
    for (spec, valid) in [
        ("user:joe:rwx", true),
        ("default:group::r--", true),
        ("user::", true),
        ("mask::xxx", true),
        ("user:joe", false),
        ("user:joe:rw", false),
        ("nobody:joe:rwx", false),
        ("group:1 b@c:rwx", true),
    ] {
        assert_eq!(is_acl_entry(spec), valid, "{spec}");
    }
    assert_eq!(parse_rwx("r-x"), Some(5));
    assert_eq!(parse_rwx("xr-"), None);
}

#[test]
fn destinations_are_normalized_like_hadoop_paths() {
    for (given, normalized) in
        [("/a//b/", "/a/b"), ("/a/../b", "/b"), ("/a/./b", "/a/b"), ("/../b", "/../b"), ("/", "/")]
    {
        let query = format!("destination={given}");
        assert_eq!(Params::parse(&query).unwrap().destination("RENAME").unwrap(), normalized);
    }
    assert!(
        message(Params::parse("destination=x").unwrap().destination("RENAME"))
            .ends_with("destination = \"x\" is not an absolute path.")
    );
    assert_eq!(
        message(Params::parse("").unwrap().destination("RENAME")),
        "Required param destination for op: RENAME is null or empty"
    );
}

#[test]
fn invalid_percent_encodings_and_non_utf8_are_errors() {
    assert_eq!(percent_decode("/a%20b+c", false).unwrap(), "/a b+c");
    assert!(percent_decode("/%F", false).is_err());
    assert!(percent_decode("/%zz", false).is_err());
    assert!(percent_decode("/%ff%fe", false).is_err());
    assert_eq!(percent_decode("%e2%82%ac", false).unwrap(), "€");
}

proptest! {
    #[test]
    fn encoded_text_is_decoded(text in "\\PC{0,40}") {
        let encoded: String = text.bytes().map(|byte| format!("%{byte:02x}")).collect();
        prop_assert_eq!(percent_decode(&encoded, true).unwrap(), text);
    }

    #[test]
    fn decoding_never_panics(text in "[%+a-f0-9\\PC]{0,40}") {
        let _ = percent_decode(&text, true);
        let _ = Params::parse(&text);
    }
}
