//! Batches: which rows are sent again, and the result of each row.

use metafs_tablestore::error::ErrorCode;
use metafs_tablestore::model::{ColumnChange, RowExistence};
use metafs_tablestore::{ErrorKind, RowWrite, proto};

use crate::common::{Step, client, key, row};

fn written(code: Option<&str>) -> proto::RowInBatchWriteRowResponse {
    let error = code.map(|code| proto::Error { code: code.into(), message: None });
    let is_ok = error.is_none();
    proto::RowInBatchWriteRowResponse { is_ok, error, ..Default::default() }
}

fn response(tables: &[&[Option<&str>]]) -> Step {
    let table = |rows: &&[Option<&str>]| proto::TableInBatchWriteRowResponse {
        table_name: "t".into(),
        rows: rows.iter().copied().map(written).collect(),
    };
    Step::ok(&proto::BatchWriteRowResponse { tables: tables.iter().map(table).collect() })
}

const BUSY: Option<&str> = Some("OTSServerBusy");
const CONDITION_FAILED: Option<&str> = Some("OTSConditionCheckFail");

#[tokio::test]
async fn only_failed_rows_are_sent_again() {
    let rows: Vec<_> = (0..4).map(|i| RowWrite::put("t", row(i))).collect();
    let (client, script) = client([
        response(&[&[None, BUSY, CONDITION_FAILED, BUSY]]),
        response(&[&[BUSY, None]]),
        response(&[&[None]]),
    ]);
    let outcome = client.batch_write(&rows).await.unwrap();
    let sent: Vec<proto::BatchWriteRowRequest> =
        script.sent().iter().map(|request| request.read()).collect();
    let counts: Vec<_> = sent.iter().map(|request| request.tables[0].rows.len()).collect();
    assert_eq!(counts, [4, 2, 1]);
    assert_eq!(sent[1].tables[0].rows[0], sent[0].tables[0].rows[1]);
    assert_eq!(sent[2].tables[0].rows[0], sent[0].tables[0].rows[1]);
    let failed: Vec<_> = outcome.failed().map(|(i, error)| (i, error.code())).collect();
    assert_eq!(failed, [(2, Some(ErrorCode::ConditionCheckFail))]);
    assert!(outcome.all().is_err());
}

#[tokio::test]
async fn after_a_lost_response_only_idempotent_rows_are_sent_again() {
    let rows = [
        RowWrite::put("t", row(1)),
        RowWrite::put("t", row(2)).expect(RowExistence::ExpectNotExist),
        RowWrite::update("t", key(3), vec![ColumnChange::increment("n", 1)]),
        RowWrite::delete("t", key(4)),
        // It has the same key as the increment, and comes after it.
        RowWrite::put("t", row(3)),
    ];
    let (client, script) = client([Step::NoResponse, response(&[&[None, None, None]])]);
    let outcome = client.batch_write(&rows).await.unwrap();
    let second: proto::BatchWriteRowRequest = script.sent()[1].read();
    assert_eq!(second.tables[0].rows.len(), 3);
    let failed: Vec<_> = outcome.failed().map(|(i, error)| (i, error.may_have_applied())).collect();
    assert_eq!(failed, [(1, true), (2, true)]);
}

#[tokio::test]
async fn a_row_is_not_sent_again_after_a_later_one_with_its_key() {
    let rows =
        [RowWrite::put("t", row(1)), RowWrite::delete("t", key(1)), RowWrite::put("t", row(2))];
    let (client, script) = client([response(&[&[BUSY, None, BUSY]]), response(&[&[None]])]);
    let outcome = client.batch_write(&rows).await.unwrap();
    let failed: Vec<_> = outcome.failed().map(|(i, error)| (i, error.code())).collect();
    assert_eq!(failed, [(0, Some(ErrorCode::ServerBusy))]);
    assert_eq!(script.left(), 0);
}

#[tokio::test]
async fn a_batch_over_a_limit_is_not_sent() {
    let rows: Vec<_> = (0..201).map(|i| RowWrite::put("t", row(i))).collect();
    let (client, script) = client([]);
    let error = client.batch_write(&rows).await.unwrap_err();
    assert!(matches!(error.kind, ErrorKind::Limit(limit) if limit.limit == 200));
    assert!(!error.may_have_applied());
    assert!(script.sent().is_empty());
}
