use std::time::Duration;

use super::*;

const XI: &str = r#"xmlns:xi="http://www.w3.org/2001/XInclude""#;

fn property(name: &str, value: &str) -> String {
    format!("<property><name>{name}</name><value>{value}</value></property>")
}

fn site(body: &str) -> String {
    format!("<configuration {XI}>{body}</configuration>")
}

fn read_with<T: AsRef<[u8]>>(
    files: &[(&str, T)],
    variables: &[(&str, &str)],
) -> Result<Configuration, Error> {
    let directory = tempfile::tempdir().expect("a temporary directory");
    for (name, content) in files {
        let path = directory.path().join(name);
        std::fs::create_dir_all(path.parent().expect("has a parent")).expect("creates");
        std::fs::write(path, content).expect("writes");
    }
    let variables = variables.iter().map(|(name, value)| (name.to_string(), value.to_string()));
    Configuration::read(directory.path(), &Environment::new(variables))
}

fn read<T: AsRef<[u8]>>(files: &[(&str, T)]) -> Configuration {
    read_with(files, &[]).unwrap_or_else(|error| panic!("{error}"))
}

fn error<T: AsRef<[u8]>>(files: &[(&str, T)]) -> String {
    read_with(files, &[]).err().expect("is rejected").to_string()
}

fn all(configuration: &Configuration) -> Vec<String> {
    let line = |key| format!("{key}={}", configuration.get(key).unwrap().unwrap_or_default());
    configuration.keys().map(line).collect()
}

#[test]
fn properties_are_read_in_all_the_forms_that_hadoop_accepts() {
    let text = r#"<?xml version="1.0"?>
        <?xml-stylesheet type="text/xsl" href="configuration.xsl"?>
        <!-- <property><name>commented</name><value>1</value></property> -->
        <configuration>
          <property name="short" value="1"/>
          <property>
            <value> a<!-- b -->c<![CDATA[<&>]]>&amp;&#x41; </value>
            <description>Some <b>words</b></description>
            <name>
              mixed
            </name>
          </property>
          <configuration><property><name>nested</name><value>2</value></property></configuration>
          <property><name>empty</name><value/></property>
          <property><value>nameless</value></property>
        </configuration>"#;
    for text in [text.to_owned(), text.replace('\n', "\r\n")] {
        assert_eq!(
            all(&read(&[("hdfs-site.xml", text)])),
            ["mixed=ac<&>&A", "nested=2", "short=1"]
        );
    }
}

#[test]
fn the_last_value_wins_unless_an_earlier_one_is_final() {
    let core = site(
        r#"<property name="a" value="core"/><property name="b" value="core" final="true"/>
        <property><name>dfs.block.size</name><value>1</value><final>true</final></property>
        <property><name>c</name><final>true</final></property><property name="d" value="core"/>"#,
    );
    let later = [("a", "hdfs"), ("b", "hdfs"), ("c", "hdfs"), ("d", ""), ("dfs.blocksize", "2")];
    let hdfs = site(&later.map(|(name, value)| property(name, value)).concat());
    let configuration = read(&[("core-site.xml", core), ("hdfs-site.xml", hdfs)]);
    assert_eq!(all(&configuration), ["a=hdfs", "b=core", "d=core", "dfs.blocksize=1"]);
}

#[test]
fn files_are_decoded_by_their_mark_or_their_declaration() {
    let text = |encoding: &str| {
        format!("<?xml version='1.0' encoding='{encoding}'?>{}", site(&property("a", "Jürgen")))
    };
    let utf_16 = |text: String, bytes: fn(u16) -> [u8; 2]| -> Vec<u8> {
        text.encode_utf16().flat_map(bytes).collect()
    };
    let latin_1 = |text: String| text.chars().map(|c| c as u8).collect::<Vec<_>>();
    for bytes in [
        format!("\u{feff}{}", text("UTF-8")).into_bytes(),
        utf_16(format!("\u{feff}{}", text("UTF-16")), u16::to_le_bytes),
        utf_16(text("UTF-16"), u16::to_be_bytes),
        latin_1(text("ISO-8859-1")),
    ] {
        assert_eq!(all(&read(&[("core-site.xml", bytes)])), ["a=Jürgen"]);
    }
    assert!(error(&[("core-site.xml", latin_1(text("UTF-8")))]).contains("1 is not valid UTF-8"));
    assert!(error(&[("core-site.xml", text("EBCDIC"))]).contains("\"EBCDIC\" is not supported"));
}

#[test]
fn includes_are_read_in_place_and_fallbacks_only_for_missing_files() {
    let include = |href: &str, fallback: &str| {
        format!(r#"<xi:include href="{href}"><xi:fallback>{fallback}</xi:fallback></xi:include>"#)
    };
    let top = [
        property("a", "top"),
        include("parts/one.xml", &property("unused", "1")),
        include("absent.xml", &property("fallback", "1")),
        property("b", "top"),
    ];
    let one = [property("a", "one"), property("b", "one"), include("parts/two.xml", "")];
    let configuration = read(&[
        ("hdfs-site.xml", site(&top.concat())),
        ("parts/one.xml", site(&one.concat())),
        ("parts/two.xml", property("c", "two")),
    ]);
    assert_eq!(all(&configuration), ["a=one", "b=top", "c=two", "fallback=1"]);
    assert!(matches!(configuration.missing_includes(), [path] if path.ends_with("absent.xml")));
}

#[test]
fn entities_are_replaced_also_from_other_files() {
    let doctype = r#"<!DOCTYPE configuration [
        <!ENTITY host "nn.example.com"> <!ENTITY address "&host;:8020">
        <!-- <!ENTITY common SYSTEM "gone.xml"> -->
        <!ENTITY common SYSTEM "common.xml">]>"#;
    let top = format!("{doctype}{}", site(&format!("&common;{}", property("a", "&address;"))));
    let inner = property("b", "&host;") + &property("c", "<![CDATA[&host;]]>");
    let common = format!("<?xml version='1.0' encoding='UTF-8'?>{inner}");
    let configuration = read(&[("hdfs-site.xml", top), ("common.xml", common)]);
    assert_eq!(all(&configuration), ["a=nn.example.com:8020", "b=nn.example.com", "c=&host;"]);
}

#[test]
fn bad_files_give_errors_that_name_the_cause() {
    let include = |href: &str| site(&format!(r#"<xi:include href="{href}"/>"#));
    let entities = |declared: &str, used: &str| format!("<!DOCTYPE c [{declared}]>{}", site(used));
    let large = format!("<!ENTITY a '{}'>", "x".repeat(1 << 16));
    for (text, expected) in [
        (include("absent.xml"), "absent.xml, which does not exist"),
        (include("./hdfs-site.xml"), "it includes itself"),
        (include("."), "not a regular file"),
        (include("http://joe:secret@127.0.0.1:1/a.xml"), "only local files are read"),
        (entities("<!ENTITY a SYSTEM 'http://127.0.0.1:1/a'>", "&a;"), "only local files"),
        (entities("<!ENTITY a '&b;'><!ENTITY b '&a;'>", "&a;"), "form a loop"),
        (entities(&large, &"&a;".repeat(1000)), "more than 32 MiB"),
        ("<configuration>\n<property></configuration>".into(), "not 'configuration' at 2:11"),
        (String::new(), "not valid XML"),
    ] {
        let error = error(&[("hdfs-site.xml", text)]);
        assert!(error.contains(expected) && !error.contains("secret"), "{error}");
    }
    assert!(error(&[("other.xml", "")]).contains("no directory with a core-site.xml"));
}

#[test]
fn includes_that_multiply_are_stopped() {
    let level = |next: u32| site(&format!(r#"<xi:include href="{next}.xml"/>"#).repeat(10));
    let names: Vec<_> = (1..=9).map(|number| format!("{number}.xml")).collect();
    let mut files = vec![("hdfs-site.xml", level(1)), ("10.xml", site(""))];
    files.extend(names.iter().zip(2..).map(|(name, next)| (name.as_str(), level(next))));
    assert!(error(&files).contains("more than 10000 files"));
}

#[test]
fn deeply_nested_elements_need_no_stack() {
    let text = format!("{}{}{}", "<a>".repeat(20_000), property("a", "1"), "</a>".repeat(20_000));
    assert_eq!(all(&read(&[("hdfs-site.xml", text)])), ["a=1"]);
}

#[test]
fn variables_come_from_the_environment_before_the_files() {
    let variables = [
        ("SET", "set"),
        ("EMPTY", ""),
        ("USER", "hdfs"),
        ("HDFS_NAMENODE_OPTS", "-Xmx1g -Dzone=east"),
    ];
    let others = [("zone", "west"), ("host.east", "e1"), ("dfs.block.size", "7"), ("x", "${a}")];
    let others = others.map(|(name, value)| property(name, value)).concat();
    let with = |value| {
        read_with(&[("core-site.xml", site(&(property("a", value) + &others)))], &variables)
            .unwrap()
    };
    for (value, expected) in [
        ("${host.${zone}}:${dfs.block.size}", "e1:7"),
        (
            "${env.SET} ${env.SET:-x} ${env.UNSET-a-b} ${env.EMPTY:-c} ${env.EMPTY-x}.",
            "set set a-b c .",
        ),
        ("${hadoop.tmp.dir}", "/tmp/hadoop-hdfs"),
        ("$1 {0} ${} ${a b} ${", "$1 {0} ${} ${a b} ${"),
    ] {
        assert_eq!(with(value).get("a").unwrap().as_deref(), Some(expected));
    }
    assert_eq!(
        with("${env.A:-b}${host.${zone}}").variables_from_environment("a"),
        ["env.A", "zone"]
    );
    for (value, expected) in [
        ("${env.UNSET}", "a uses ${env.UNSET}, which has no value here. Export UNSET"),
        ("${rack}", "Add -Drack=VALUE to HDFS_NAMENODE_OPTS"),
        ("${x}${x}", "form a loop"),
    ] {
        let error = with(value).get("a").unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn values_have_hadoops_suffixes() {
    let of = |value| Configuration::from_pairs([("k", value)]);
    assert_eq!(of(" 256M ").size("k").unwrap(), Some(256 << 20));
    assert_eq!(of("0x10").number("k").unwrap(), Some(16));
    assert_eq!(of("TRUE").boolean("k").unwrap(), Some(true));
    assert_eq!(of("yes").boolean("k").unwrap(), None);
    assert_eq!(of("a, b\n c,,a,").list("k").unwrap(), ["a", "b", "c"]);
    for (text, ms) in
        [("3", 3000), ("3s", 3000), ("250ms", 250), ("2m", 120_000), ("1D", 86_400_000)]
    {
        let time = of(text).duration("k", Duration::from_secs(1)).unwrap();
        assert_eq!(time, Some(Duration::from_millis(ms)), "{text}");
    }
    for text in ["128MB", "1.5g", "-1", "99e"] {
        let error = of(text).size("k").unwrap_err().to_string();
        assert!(error.starts_with(&format!("k is \"{text}\", but must be a size")), "{error}");
    }
}

#[test]
fn each_namenode_gets_the_values_with_its_suffixes() {
    let configuration = Configuration::from_pairs([
        ("dfs.nameservices", "prod, remote"),
        ("dfs.internal.nameservices", "prod"),
        ("dfs.ha.namenodes.prod", "a,b"),
        ("dfs.namenode.rpc-address.prod.a", "one:8020"),
        ("dfs.namenode.rpc-address.prod.b", "two:8020"),
        ("dfs.namenode.rpc-address.remote", "far:8020"),
        ("dfs.name.dir", "/unused"),
        ("dfs.namenode.name.dir.prod", "file:///d%201/${dfs.ha.namenode.id}, /d2"),
        ("dfs.namenode.edits.dir.prod.b", "file:/edits,qjournal://j/prod"),
        ("dfs.namenode.shared.edits.dir", "qjournal://j1;j2/prod"),
    ]);
    let prod = configuration.nameservice(None).unwrap();
    let [a, b] = &prod.namenodes[..] else { panic!("{prod:?}") };
    assert_eq!(
        [a.name(), &a.rpc_address, b.name(), &b.rpc_address],
        ["a", "one:8020", "b", "two:8020"]
    );
    let of_a = configuration.directories(&prod, a).unwrap();
    assert_eq!(of_a.name, [Path::new("/d 1/a"), Path::new("/d2")]);
    assert_eq!((&of_a.edits, &of_a.shared_edits[0][..]), (&of_a.name, "qjournal://j1;j2/prod"));
    assert_eq!(configuration.directories(&prod, b).unwrap().edits, [Path::new("/edits")]);
    assert_eq!(configuration.nameservice(Some("remote")).unwrap().namenodes[0].name(), "far:8020");
}

#[test]
fn a_nameservice_that_is_unclear_or_incomplete_is_an_error() {
    let find = |pairs: &[(&str, &str)], wanted| {
        let found = Configuration::from_pairs(pairs.iter().copied()).nameservice(wanted);
        found.map_or_else(|error| error.to_string(), |found| found.namenodes[0].name().to_owned())
    };
    assert_eq!(find(&[("fs.default.name", "hdfs://nn:9000/")], None), "nn:9000");
    assert!(find(&[("fs.defaultFS", "file:///")], None).ends_with("is no hdfs:// URI"));
    let two = [("dfs.nameservices", "a,b"), ("dfs.ha.namenodes.a", "x")];
    assert_eq!(find(&two, None), "dfs.nameservices has a, b. Choose one with --nameservice");
    assert_eq!(find(&two, Some("c")), "dfs.nameservices is \"a,b\", and lacks c");
    assert_eq!(find(&two, Some("a")), "dfs.namenode.rpc-address.a.x is missing");
}

#[test]
fn the_address_of_a_namenode_has_hadoops_default_port() {
    for (uri, address) in [("hdfs://nn", "nn:8020"), ("hdfs://nn:9000/", "nn:9000")] {
        let configuration = Configuration::from_pairs([("fs.defaultFS", uri)]);
        assert_eq!(configuration.nameservice(None).unwrap().namenodes[0].rpc_address, address);
    }
}

#[test]
fn a_saved_answer_lists_no_defaults_and_a_site_file_alone_is_refused() {
    let directory = tempfile::tempdir().unwrap();
    let read = |name: &str, body: &str| {
        let path = directory.path().join(name);
        std::fs::write(&path, site(body)).unwrap();
        Configuration::read(&path, &Environment::default()).map_err(|error| error.to_string())
    };
    let default = "<property><name>a</name><value>nn</value><source>core-default.xml</source>\
                   </property>";
    let body =
        property("fs.defaultFS", "hdfs://${a}") + &property("fs.default.name", "x") + default;
    assert_eq!(all(&read("conf", &body).unwrap()), ["fs.defaultFS=hdfs://nn"]);
    for (name, body, expected) in [
        ("core-site.xml", body.as_str(), "no whole answer"),
        ("one-key", default, "no whole answer"),
        ("includes", r#"<xi:include href="conf"/>"#, "other elements"),
    ] {
        assert!(read(name, body).is_err_and(|error| error.contains(expected)), "{name}");
    }
}

#[test]
fn the_name_of_the_user_comes_from_the_accounts() {
    let accounts = "root:x:0:7::/:/bin/sh\nhdfs:x:7:0::/:/bin/sh\n";
    assert_eq!([7, 8].map(|uid| variables::user_name(accounts, uid)), ["hdfs", "?"]);
}
