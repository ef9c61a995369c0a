// SDK retries under faults that the tests inject through the control API.
'use strict';

const assert = require('node:assert/strict');
const { after, afterEach, before, describe, test } = require('node:test');
const {
  CONTROL,
  IGNORE,
  client,
  connect,
  dropTables,
  freshKey,
  makeTable,
  put,
  read,
  refused,
} = require('./support');

describe('retries', { skip: CONTROL ? false : 'no control API is configured' }, () => {
  let table;
  before(async () => {
    table = await makeTable({ pk: 'STRING' });
  });
  afterEach(() => control('DELETE', '/faults'));
  after(dropTables);

  async function control(method, path, body) {
    const answer = await fetch(CONTROL + path, {
      method,
      body: body && JSON.stringify(body),
      headers: { 'content-type': 'application/json' },
    });
    assert.ok(answer.ok, `${method} ${path}: ${answer.status}`);
    return answer.text();
  }
  async function faults(kind, operation, rule = {}) {
    await control('PUT', '/faults', {
      seed: 1,
      rules: [{ kind, operations: [operation], tables: [table], ...rule }],
    });
    await control('DELETE', '/counters');
  }
  const requests = async (operation) =>
    JSON.parse(await control('GET', '/counters'))[operation]?.requests ?? 0;

  // The SDK ignores the error code and uses only the HTTP status.
  for (const kind of ['busy', 'unavailable', 'partitionUnavailable', 'timeoutBefore']) {
    test(`failed reads are retried: ${kind}`, async () => {
      const key = freshKey();
      await put(table, key, [{ a: 1 }]);
      await faults(kind, 'GetRow', { times: 2 });
      assert.deepEqual(await read(table, key), { a: 1 });
      assert.equal(await requests('GetRow'), 3);
    });
    test(`failed writes are not retried: ${kind}`, async () => {
      const key = freshKey();
      await faults(kind, 'PutRow', { times: 1 });
      await refused(put(table, key, [{ a: 1 }]), 503, 'OTS');
      assert.equal(await requests('PutRow'), 1);
      assert.equal(await read(table, key), null);
    });
  }

  test('a read is retried when the connection is cut', async () => {
    const key = freshKey();
    await put(table, key, [{ a: 1 }]);
    await faults('cutBefore', 'GetRow', { times: 1 });
    assert.deepEqual(await read(table, key), { a: 1 });
    assert.equal(await requests('GetRow'), 2);
  });

  for (const [kind, done] of [
    ['cutBefore', null],
    ['cutAfter', { a: 1 }],
  ]) {
    test(`a write fails when the connection is cut: ${kind}`, async () => {
      const key = freshKey();
      await faults(kind, 'PutRow', { times: 1 });
      await assert.rejects(put(table, key, [{ a: 1 }]), { code: 'NetworkingError' });
      assert.deepEqual(await read(table, key), done);
    });
  }

  test('a response after the timeout fails the call', async () => {
    const slow = connect({ httpOptions: { timeout: 300 } });
    await faults('slow', 'PutRow', { times: 1, delayMs: 2_000 });
    await assert.rejects(
      slow.putRow({
        tableName: table,
        primaryKey: freshKey(),
        attributeColumns: [{ a: 1 }],
        condition: IGNORE,
      }),
    );
  });

  test('a busy batch row is reported and not written', async () => {
    const key = freshKey();
    await faults('rowBusy', 'BatchWriteRow');
    const rows = [
      { type: 'PUT', condition: IGNORE, primaryKey: key, attributeColumns: [{ a: 1 }] },
    ];
    const { tables } = await client.batchWriteRow({ tables: [{ tableName: table, rows }] });
    assert.deepEqual([tables[0].isOk, tables[0].errorCode], [false, 'OTSServerBusy']);
    assert.equal(await read(table, key), null);
  });
});
