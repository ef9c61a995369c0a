// Calls the emulator with the official SDK for Node.js. Python's tests cover its behaviour; these
// calls need an allowance for this SDK in the emulator.
'use strict';

const assert = require('node:assert/strict');
const { test } = require('node:test');
const { Client, Condition, Long, RowExistenceExpectation } = require('tablestore');

const client = new Client({
  accessKeyId: process.env.TABLESTORE_KEY_ID,
  secretAccessKey: process.env.TABLESTORE_KEY_SECRET,
  endpoint: process.env.TABLESTORE_HTTPS_ENDPOINT,
  instancename: process.env.TABLESTORE_INSTANCE,
});
const tableName = process.env.TABLESTORE_TXN_TABLE;
const partition = { PK0: Long.fromNumber(1) };
const primaryKey = [partition, { PK1: 'row' }];
const condition = new Condition(RowExistenceExpectation.IGNORE, null);

const put = (value, transactionId) =>
  client.putRow({ tableName, primaryKey, condition, attributeColumns: [{ value }], transactionId });

test('a row keeps its value after an aborted transaction', async () => {
  const { tableMeta } = await client.describeTable({ tableName });
  assert.equal(tableMeta.tableName, tableName);

  await put('kept');
  const { transactionId } = await client.startLocalTransaction({
    tableName,
    primaryKey: [partition],
  });
  await put('aborted', transactionId);
  await client.abortTransaction({ transactionId });

  const { row } = await client.getRow({ tableName, primaryKey });
  assert.equal(row.attributes[0].columnValue, 'kept');
});
