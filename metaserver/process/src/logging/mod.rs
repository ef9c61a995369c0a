//! Logs to standard error, with a filter that can be replaced at run time.
//!
//! The audit log goes to the same output (target `audit`), at every level. The replicated settings
//! switch it on.

mod lines;
mod repeats;
mod writer;

use std::backtrace::{Backtrace, BacktraceStatus};
use std::cell::RefCell;
use std::io;
use std::panic::PanicHookInfo;
use std::sync::Arc;
use std::time::SystemTime;

use jiff::Timestamp;
use jiff::fmt::temporal::DateTimePrinter;
use metafs_auth::audit;
use metafs_config::{InvalidFilter, LogConfig, LogFormat, ParsedFilter};
use metafs_ports::port::panic_message;
use parking_lot::Mutex;
use prometheus_client::registry::Registry as Metrics;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;
use tracing_subscriber::{EnvFilter, Registry, fmt, reload};

use self::repeats::RepeatLimit;
use self::writer::{FlushGuard, LogWriter};

/// Why logging cannot start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error(transparent)]
    Filter(#[from] InvalidFilter),
    #[error("cannot start the thread that writes the log: {0}")]
    Thread(#[from] io::Error),
}

/// Why the filter was not replaced.
#[derive(Debug, thiserror::Error)]
pub enum FilterError {
    #[error(transparent)]
    Invalid(#[from] InvalidFilter),
    #[error("cannot replace the log filter: {0}")]
    Reload(#[from] reload::Error),
}

/// Reads and replaces the log filter of the process.
#[derive(Clone, Debug)]
pub struct LogFilter {
    handle: reload::Handle<EnvFilter, Registry>,
    /// The filter as it was set. Callers compare it with what they want.
    text: Arc<Mutex<String>>,
    writer: LogWriter,
}

/// Starts logging for the process, including its panics. Dropping the guard writes buffered lines.
pub fn start(config: &LogConfig) -> Result<(LogFilter, FlushGuard), StartError> {
    let LogConfig { filter, format } = config;
    let text = Arc::new(Mutex::new(filter.clone()));
    let parsed = ParsedFilter::new(filter)?;
    let warnings = parsed.warnings();
    let (filter, handle) = reload::Layer::new(parsed.filter);
    let (writer, guard) = LogWriter::start(io::stderr())?;
    let registry = tracing_subscriber::registry().with(filter).with(RepeatLimit::default());
    let layer = fmt::layer().with_writer(writer.clone());
    match format {
        LogFormat::Text => registry.with(layer.with_ansi(false)).init(),
        LogFormat::Json => registry.with(layer.json()).init(),
    }
    let (output, format) = (writer.clone(), *format);
    audit::write_to(Box::new(move |message| write_audit_line(&output, format, message)));
    std::panic::set_hook(Box::new(log_panic));
    warn_of_filter(&warnings);
    Ok((LogFilter { handle, text, writer }, guard))
}

fn warn_of_filter(warnings: &[String]) {
    for warning in warnings {
        tracing::warn!("the log filter: {warning}");
    }
}

/// Logs what is probably a mistake in the configuration.
pub fn warn_of_configuration(warnings: &[String]) {
    for warning in warnings {
        tracing::warn!("{warning}");
    }
}

/// Writes an audit line as tracing would, but without spans.
fn write_audit_line(writer: &LogWriter, format: LogFormat, message: &str) {
    thread_local! {
        static LINE: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
    }
    LINE.with_borrow_mut(|line| {
        line.clear();
        format_audit_line(line, format, message);
        writer.add_audit_line(line);
    });
}

/// Appends to `line`, which cannot fail.
fn format_audit_line(line: &mut Vec<u8>, format: LogFormat, message: &str) {
    const TIME: DateTimePrinter = DateTimePrinter::new().precision(Some(6));
    let now = Timestamp::try_from(SystemTime::now()).unwrap_or_default();
    let add = |line: &mut Vec<u8>, parts: &[&str]| {
        parts.iter().for_each(|part| line.extend_from_slice(part.as_bytes()));
    };
    match format {
        LogFormat::Text => {
            let _ = TIME.print_timestamp(&now, &mut *line);
            add(line, &["  INFO ", audit::TARGET, ": ", message, "\n"]);
        }
        LogFormat::Json => {
            add(line, &[r#"{"timestamp":""#]);
            let _ = TIME.print_timestamp(&now, &mut *line);
            add(line, &[r#"","level":"INFO","fields":{"message":"#]);
            let _ = serde_json::to_writer(&mut *line, message);
            add(line, &[r#"},"target":""#, audit::TARGET, "\"}\n"]);
        }
    }
}

/// Logs a panic, with a backtrace if `RUST_BACKTRACE` is set.
///
/// Rust's own hook writes to standard error. If that is blocked, the thread would hang there, and
/// nothing could catch its panic.
fn log_panic(panic: &PanicHookInfo<'_>) {
    let thread = std::thread::current();
    let backtrace = Backtrace::capture();
    let captured = backtrace.status() == BacktraceStatus::Captured;
    tracing::error!(
        panic = panic_message(panic.payload()),
        thread = thread.name(),
        location = panic.location().map(tracing::field::display),
        backtrace = captured.then(|| tracing::field::display(&backtrace)),
        "a thread panicked"
    );
}

impl LogFilter {
    pub fn register(&self, metrics: &mut Metrics) {
        self.writer.register(metrics);
    }

    /// Returns the current filter.
    pub fn current(&self) -> String {
        self.text.lock().clone()
    }

    /// Replaces the filter until the process ends. An invalid filter changes nothing.
    ///
    /// An unknown level gets only a warning, because the operator repeats a call that fails.
    pub fn replace(&self, filter: &str) -> Result<(), FilterError> {
        let parsed = ParsedFilter::new(filter)?;
        let warnings = parsed.warnings();
        self.handle.reload(parsed.filter)?;
        warn_of_filter(&warnings);
        filter.clone_into(&mut self.text.lock());
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;
    use std::os::fd::OwnedFd;
    use std::os::unix::net::UnixStream;
    use std::process::{Child, Command, Stdio};
    use std::time::{Duration, Instant};

    use super::*;
    use crate::tasks::Tasks;

    const CHILD: &str = "METAFS_TEST_CHILD";
    const PANIC_TEST: &str = "panics_are_logged_with_their_location";

    #[test]
    fn audit_lines_have_the_usual_formats() {
        let message = "allowed=true\tsrc=/\\n\\\"ü";
        for format in [LogFormat::Text, LogFormat::Json] {
            let file = tempfile::NamedTempFile::new().unwrap();
            let take_line = || {
                let line = std::fs::read_to_string(file.path()).unwrap();
                file.as_file().set_len(0).unwrap();
                line.replace(char::is_numeric, "0")
            };
            let layer = fmt::layer().with_ansi(false).with_writer(Arc::new(file.reopen().unwrap()));
            let _default = match format {
                LogFormat::Text => Registry::default().with(layer).set_default(),
                LogFormat::Json => Registry::default().with(layer.json()).set_default(),
            };
            tracing::info!(target: audit::TARGET, "{message}");
            let usual = take_line();
            assert!(usual.contains("allowed=true"), "{usual}");

            let (writer, guard) = LogWriter::start(file.reopen().unwrap()).unwrap();
            write_audit_line(&writer, format, message);
            drop(guard);
            assert_eq!(take_line(), usual);
        }
    }

    /// Returns what a task of another crate logs with this filter: a warning and an audit line.
    async fn log_of_a_task(filter: &str, format: LogFormat) -> String {
        let file = tempfile::NamedTempFile::new().unwrap();
        let layer = fmt::layer().with_ansi(false).with_writer(Arc::new(file.reopen().unwrap()));
        let registry = Registry::default().with(ParsedFilter::new(filter).unwrap().filter);
        let _default = match format {
            LogFormat::Text => registry.with(layer).set_default(),
            LogFormat::Json => registry.with(layer.json()).set_default(),
        };
        let mut tasks = Tasks::default();
        tasks.spawn("the trash", async {
            tracing::warn!(target: "metafs_server_housekeeping::trash", "a warning");
            tracing::info!(target: audit::TARGET, "allowed=true");
        });
        tasks.join_all().await;
        std::fs::read_to_string(file.path()).unwrap()
    }

    #[tokio::test]
    async fn a_warning_names_its_task_in_both_formats() {
        let text = log_of_a_task("warn", LogFormat::Text).await;
        assert!(text.contains(r#"WARN task{what="the trash"}: metafs_server_"#), "{text}");
        let json = log_of_a_task("warn", LogFormat::Json).await;
        let line: serde_json::Value = serde_json::from_str(json.lines().next().unwrap()).unwrap();
        assert_eq!(line["span"], serde_json::json!({ "name": "task", "what": "the trash" }));
        assert_eq!(line["fields"]["message"], "a warning");
    }

    #[test]
    fn neither_a_span_nor_the_filter_changes_the_text_of_an_audit_line() {
        if std::env::var_os(CHILD).is_some() {
            let config = LogConfig { filter: "error".into(), format: LogFormat::Text };
            let (_filter, _written) = start(&config).unwrap();
            let _span = tracing::error_span!("task").entered();
            let method = metafs_auth::AuthMethod::Simple;
            return audit::log_unauthenticated(Some("ann"), method, [127, 0, 0, 1].into(), "rpc");
        }
        let test = "neither_a_span_nor_the_filter_changes_the_text_of_an_audit_line";
        let output = start_child(test, Stdio::piped()).wait_with_output().unwrap();
        let log = String::from_utf8_lossy(&output.stderr);
        assert!(log.contains("Z  INFO audit: allowed=false\tugi=ann "), "{log}");
    }

    #[tokio::test]
    async fn no_filter_hides_the_audit_log() {
        for filter in ["warn", "off", "verbose", "metafs_rpc=debug", "info,audit=off"] {
            let json = log_of_a_task(filter, LogFormat::Json).await;
            assert!(json.contains(r#""message":"allowed=true""#), "{filter}: {json}");
        }
    }

    #[tokio::test]
    async fn the_filter_metafs_server_covers_the_crates_of_the_features() {
        let text = log_of_a_task("error,metafs_server=warn", LogFormat::Text).await;
        assert!(text.contains("a warning"), "{text}");
    }

    /// Starts this test binary again, as the log and the panic hook belong to the process.
    fn start_child(test: &str, stderr: Stdio) -> Child {
        Command::new(std::env::current_exe().unwrap())
            .args(["--exact", &format!("logging::tests::{test}"), "--nocapture"])
            .env(CHILD, "yes")
            .env("RUST_BACKTRACE", "1")
            .stdout(Stdio::null())
            .stderr(stderr)
            .spawn()
            .unwrap()
    }

    fn child_that_panics() {
        let (_filter, _written) = start(&LogConfig::default()).unwrap();
        let thread = std::thread::Builder::new().name("careless".into());
        let panicked = thread.spawn(|| panic!("a bug")).unwrap().join();
        assert!(panicked.is_err());
    }

    #[test]
    fn panics_are_logged_with_their_location() {
        if std::env::var_os(CHILD).is_some() {
            return child_that_panics();
        }
        let output = start_child(PANIC_TEST, Stdio::piped()).wait_with_output().unwrap();
        let log = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{log}");
        for part in ["panic=\"a bug\" thread=\"careless\"", file!(), "backtrace="] {
            assert!(log.contains(part), "no {part} in {log}");
        }
    }

    #[test]
    fn a_panic_does_not_wait_for_a_blocked_output() {
        let (mut output, _unread) = UnixStream::pair().unwrap();
        output.set_nonblocking(true).unwrap();
        while output.write_all(&[b'.'; 1024]).is_ok() {}
        output.set_nonblocking(false).unwrap();
        let mut child = start_child(PANIC_TEST, OwnedFd::from(output).into());
        let deadline = Instant::now() + Duration::from_secs(60);
        let status = loop {
            match child.try_wait().unwrap() {
                Some(status) => break status,
                None if Instant::now() < deadline => std::thread::sleep(Duration::from_millis(20)),
                None => child.kill().unwrap(),
            }
        };
        assert!(status.success(), "{status}");
    }

    #[test]
    fn openraft_logs_only_warnings_unless_the_filter_names_it() {
        let logs_info = |filter| {
            let log = Registry::default().with(ParsedFilter::new(filter).unwrap().filter);
            let test = || tracing::enabled!(target: "openraft::core", tracing::Level::INFO);
            tracing::subscriber::with_default(log, test)
        };
        assert!(!logs_info("info"));
        assert!(logs_info("info,openraft=debug"));
    }
}
