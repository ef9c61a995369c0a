//! Tablestore's PlainBuffer.

use bytes::Bytes;
use metafs_tablestore::model::{PrimaryKey, Row};
use metafs_tablestore::plain_buffer::{
    decode_deleted, decode_primary_key, decode_row, decode_rows, decode_value, encode_primary_key,
    encode_rows,
};

use crate::Target;

pub struct Rows;

impl Target for Rows {
    fn seeds(&self) -> Vec<Vec<u8>> {
        let key = PrimaryKey::new().with("text", "a").with("number", 7_i64);
        let row = Row::new(key.clone()).with("flag", true).with("real", 0.5);
        let row = row.with("bytes", vec![1_u8, 2]);
        let rows = [encode_rows([&row]), encode_rows([&row, &row]), encode_primary_key(&key)];
        rows.map(Vec::from).into()
    }

    fn read(&self, input: &[u8]) -> anyhow::Result<()> {
        let body = || Bytes::copy_from_slice(input);
        drop((decode_row(body()), decode_value(body())));
        drop((decode_primary_key(body()), decode_deleted(body())));
        let rows = decode_rows(body())?;
        assert_eq!(decode_rows(encode_rows(&rows)).ok(), Some(rows));
        Ok(())
    }
}
