package dev.metafs.differential;

import java.lang.reflect.Array;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.Type;
import java.nio.charset.StandardCharsets;
import java.util.EnumSet;
import java.util.List;
import java.util.stream.Stream;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.fs.permission.AclEntry;
import org.apache.hadoop.fs.permission.FsCreateModes;
import org.apache.hadoop.fs.permission.FsPermission;
import org.apache.hadoop.hdfs.XAttrHelper;
import org.apache.hadoop.hdfs.protocol.CacheDirectiveInfo;
import org.apache.hadoop.hdfs.protocol.CachePoolInfo;
import org.apache.hadoop.hdfs.protocol.ErasureCodingPolicy;
import org.apache.hadoop.hdfs.protocol.ExtendedBlock;
import org.apache.hadoop.hdfs.protocol.LocatedBlock;
import org.apache.hadoop.hdfs.protocol.SystemErasureCodingPolicies;
import org.apache.hadoop.io.EnumSetWritable;
import org.apache.hadoop.io.Text;
import org.apache.hadoop.io.erasurecode.ECSchema;
import org.apache.hadoop.security.token.Token;

/** Makes the arguments of ClientProtocol from words. Blocks and DataNodes are those of last. */
record Arguments(LocatedBlock last) {
  @SuppressWarnings({"unchecked", "rawtypes"})
  Object parse(Type type, String word) {
    if (word.equals("null")) {
      return null;
    }
    if (type instanceof ParameterizedType generic) {
      if (generic.getRawType() == Token.class) {
        return new Token<>();
      }
      Class element = (Class) generic.getActualTypeArguments()[0];
      if (generic.getRawType() == List.class) {
        return list(element, word);
      }
      EnumSet set = EnumSet.noneOf(element);
      set.addAll(list(element, word));
      return generic.getRawType() == EnumSet.class ? set : new EnumSetWritable(set, element);
    }
    Class plain = (Class) type;
    if (plain.isArray() && plain != byte[].class) {
      Class element = plain.getComponentType();
      return list(element, word).toArray((Object[]) Array.newInstance(element, 0));
    }
    return plain.isEnum() ? Enum.valueOf(plain, word) : single(plain, word.equals("-") ? "" : word);
  }

  private List<Object> list(Type element, String words) {
    return Stream.of(words.split(","))
        .filter(word -> !word.equals("-"))
        .map(word -> parse(element, word))
        .toList();
  }

  private Object single(Class<?> type, String word) {
    return switch (type.getSimpleName()) {
      case "String" -> word;
      case "Text" -> new Text(word);
      case "byte[]" -> word.getBytes(StandardCharsets.UTF_8);
      case "boolean" -> Boolean.valueOf(word);
      case "short" -> Short.valueOf(word);
      case "int" -> Integer.valueOf(word);
      case "long" -> word.equals("max") ? Long.MAX_VALUE : Long.parseLong(word);
      case "FsPermission" -> permission(word.split("~"));
      case "AclEntry" -> AclEntry.parseAclEntry(word, word.matches(".*:[rwx-]{3}"));
      case "XAttr" -> attribute(word.split("=", 2));
      case "LocatedBlock" -> last;
      case "ExtendedBlock" -> block(word);
      case "DatanodeInfo", "DatanodeID" -> last.getLocations()[0];
      case "CachePoolInfo" -> new CachePoolInfo(word);
      case "CacheDirectiveInfo" -> new CacheDirectiveInfo.Builder().setPath(new Path(word)).build();
      case "ErasureCodingPolicy" -> policy(word);
      default -> throw new AssertionError("no word stands for a " + type);
    };
  }

  /** A built-in policy by its name, or a new one as CODEC:DATA:PARITY:CELL. */
  private static ErasureCodingPolicy policy(String word) {
    String[] parts = word.split(":");
    if (parts.length == 1) {
      return SystemErasureCodingPolicies.getByName(word);
    }
    int[] numbers = Stream.of(parts).skip(1).mapToInt(Integer::parseInt).toArray();
    return new ErasureCodingPolicy(new ECSchema(parts[0], numbers[0], numbers[1]), numbers[2]);
  }

  private ExtendedBlock block(String word) {
    ExtendedBlock block = last.getBlock();
    long stamp = block.getGenerationStamp() - (word.equals("older") ? 1 : 0);
    return new ExtendedBlock(block.getBlockPoolId(), block.getBlockId(), 0, stamp);
  }

  private static FsPermission permission(String... parts) {
    FsPermission mode = new FsPermission(Short.parseShort(parts[0], 8));
    return parts.length == 1 ? mode : FsCreateModes.applyUMask(mode, permission(parts[1]));
  }

  private static Object attribute(String[] parts) {
    byte[] value = parts.length == 1 ? null : parts[1].getBytes(StandardCharsets.UTF_8);
    return XAttrHelper.buildXAttr(parts[0], value);
  }
}
