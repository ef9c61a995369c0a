package dev.metafs.tablestore;

import static org.junit.Assert.assertEquals;

import com.alicloud.openservices.tablestore.ClientConfiguration;
import com.alicloud.openservices.tablestore.SyncClient;
import com.alicloud.openservices.tablestore.core.ErrorCode;
import com.alicloud.openservices.tablestore.model.BulkExportRequest;
import com.alicloud.openservices.tablestore.model.BulkImportRequest;
import com.alicloud.openservices.tablestore.model.ColumnValue;
import com.alicloud.openservices.tablestore.model.CreateTableRequest;
import com.alicloud.openservices.tablestore.model.DataBlockType;
import com.alicloud.openservices.tablestore.model.PlainBufferBlockParser;
import com.alicloud.openservices.tablestore.model.PrimaryKey;
import com.alicloud.openservices.tablestore.model.PrimaryKeyBuilder;
import com.alicloud.openservices.tablestore.model.PrimaryKeyType;
import com.alicloud.openservices.tablestore.model.PrimaryKeyValue;
import com.alicloud.openservices.tablestore.model.RowPutChange;
import com.alicloud.openservices.tablestore.model.TableMeta;
import com.alicloud.openservices.tablestore.model.TableOptions;
import com.alicloud.openservices.tablestore.model.tunnel.BulkExportQueryCriteria;
import java.util.List;
import org.junit.After;
import org.junit.Test;

/**
 * Calls the emulator with the official SDK for Java. Python's tests cover its behaviour, but only
 * this SDK has BulkImport and BulkExport.
 */
public class SmokeTest {
  private static final String TABLE = "smoke";

  private final SyncClient client = connect();

  private static SyncClient connect() {
    ClientConfiguration configuration = new ClientConfiguration();
    configuration.setEnableResponseValidation(true);
    configuration.setEnableResponseContentMD5Checking(true);
    return new SyncClient(
        System.getenv("TABLESTORE_HTTPS_ENDPOINT"),
        System.getenv("TABLESTORE_KEY_ID"),
        System.getenv("TABLESTORE_KEY_SECRET"),
        System.getenv("TABLESTORE_INSTANCE"),
        configuration);
  }

  @After
  public void disconnect() {
    client.shutdown();
  }

  @Test
  public void anExportHasTheValidRowsOfAnImport() {
    TableMeta table = new TableMeta(TABLE);
    table.addPrimaryKeyColumn("pk", PrimaryKeyType.INTEGER);
    client.createTable(new CreateTableRequest(table, new TableOptions(-1, 1)));

    BulkImportRequest request = new BulkImportRequest(TABLE);
    request.addRowChange(row(PrimaryKeyValue.fromLong(1), "first"));
    request.addRowChange(row(PrimaryKeyValue.fromString("no integer"), "invalid"));
    request.addRowChange(row(PrimaryKeyValue.fromLong(2), "second"));
    var failed = client.bulkImport(request).getFailedRows();
    assertEquals(
        List.of(ErrorCode.INVALID_PK),
        failed.stream().map(row -> row.getError().getCode()).toList());

    BulkExportQueryCriteria all = new BulkExportQueryCriteria(TABLE);
    all.setInclusiveStartPrimaryKey(key(PrimaryKeyValue.INF_MIN));
    all.setExclusiveEndPrimaryKey(key(PrimaryKeyValue.INF_MAX));
    all.addColumnsToGet(new String[] {"pk", "text"});
    all.setDataBlockType(DataBlockType.DBT_PLAIN_BUFFER);
    var block = client.bulkExport(new BulkExportRequest(all)).getRows();
    var rows = new PlainBufferBlockParser(block).getRows();
    assertEquals(
        List.of("first", "second"),
        rows.stream().map(row -> row.getLatestColumn("text").getValue().asString()).toList());
  }

  private static RowPutChange row(PrimaryKeyValue key, String text) {
    return new RowPutChange(TABLE, key(key)).addColumn("text", ColumnValue.fromString(text));
  }

  private static PrimaryKey key(PrimaryKeyValue value) {
    return PrimaryKeyBuilder.createPrimaryKeyBuilder().addPrimaryKeyColumn("pk", value).build();
  }
}
