import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.*;
import java.math.*;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.*;
import java.time.format.DateTimeFormatter;
import java.util.*;
import org.apache.avro.*;
import org.apache.avro.generic.*;
import org.apache.avro.io.*;

/** Java's Avro library, behind the protocol of `foreign-client.ts`. */
public class AvroReferee {
  static final ObjectMapper JSON = new ObjectMapper();

  public static void main(String[] args) throws IOException {
    var lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    var out = new PrintStream(System.out, true, StandardCharsets.UTF_8);
    for (String line; (line = lines.readLine()) != null; ) {
      Map<String, Object> answer = new HashMap<>();
      try {
        answer.put("result", call(JSON.readTree(line)));
      } catch (RuntimeException error) {
        answer.put("failure", error.toString());
      }
      out.println(JSON.writeValueAsString(answer));
    }
  }

  static Object call(JsonNode call) throws IOException {
    Schema schema = new Schema.Parser().parse(call.get("schema").asText());
    switch (call.get("do").asText()) {
      case "print":
        return schema.toString();
      case "reads":
        Schema writer = new Schema.Parser().parse(call.get("writer").asText());
        return SchemaCompatibility.checkReaderWriterCompatibility(schema, writer).getType()
            == SchemaCompatibility.SchemaCompatibilityType.COMPATIBLE;
      case "draw":
        var bytes = new ByteArrayOutputStream();
        // Small blocks give arrays and maps of several, with their sizes.
        var encoder = new EncoderFactory().configureBlockSize(64).blockingBinaryEncoder(bytes, null);
        new GenericDatumWriter<>(schema).write(draw(schema, new Random(call.get("seed").asLong()), 0), encoder);
        encoder.flush();
        return bytes.toByteArray();
      default:
        var decoder = DecoderFactory.get().binaryDecoder(call.get("bytes").binaryValue(), null);
        Object value = new GenericDatumReader<>(schema).read(null, decoder);
        if (!decoder.isEnd()) throw new IllegalStateException("bytes are left");
        return plain(schema, value);
    }
  }

  static Object draw(Schema schema, Random random, int depth) {
    int count = depth > 4 ? 0 : random.nextInt(4);
    switch (schema.getType()) {
      case RECORD:
        var record = new GenericData.Record(schema);
        for (var field : schema.getFields()) record.put(field.pos(), draw(field.schema(), random, depth + 1));
        return record;
      case UNION:
        return draw(schema.getTypes().get(depth > 4 ? 0 : random.nextInt(schema.getTypes().size())), random, depth);
      case ARRAY:
        var list = new ArrayList<>();
        while (list.size() < count) list.add(draw(schema.getElementType(), random, depth + 1));
        return list;
      case MAP:
        var map = new HashMap<String, Object>();
        while (map.size() < count) map.put("key " + random.nextInt(99), draw(schema.getValueType(), random, depth + 1));
        return map;
      case ENUM:
        return new GenericData.EnumSymbol(schema, schema.getEnumSymbols().get(random.nextInt(schema.getEnumSymbols().size())));
      case FIXED:
        return new GenericData.Fixed(schema, bytes(random, schema.getFixedSize()));
      case BYTES:
        return ByteBuffer.wrap(bytes(random, 1 + random.nextInt(9)));
      case STRING:
        return "\u00e4\"\n\ud83d\ude00 " + random.nextInt();
      case INT:
        return random.nextInt() >> random.nextInt(32);
      case LONG:
        return random.nextLong() >> random.nextInt(64);
      case FLOAT:
        return random.nextInt(4000) / 8f;
      case DOUBLE:
        return random.nextGaussian() * 1e6;
      case BOOLEAN:
        return random.nextBoolean();
      default:
        return null;
    }
  }

  static byte[] bytes(Random random, int length) {
    var bytes = new byte[length];
    random.nextBytes(bytes);
    return bytes;
  }

  /** Returns a value in the form that the manual promises. */
  static Object plain(Schema schema, Object value) {
    var map = new LinkedHashMap<String, Object>();
    var logical = schema.getLogicalType();
    switch (schema.getType()) {
      case RECORD:
        for (var field : schema.getFields()) map.put(field.name(), plain(field.schema(), ((GenericRecord) value).get(field.pos())));
        return map;
      case MAP:
        ((Map<?, ?>) value).forEach((key, inner) -> map.put(key.toString(), plain(schema.getValueType(), inner)));
        return map;
      case UNION:
        return plain(schema.getTypes().get(GenericData.get().resolveUnion(schema, value)), value);
      case ARRAY:
        var list = new ArrayList<>();
        for (Object item : (Collection<?>) value) list.add(plain(schema.getElementType(), item));
        return list;
      case FIXED:
      case BYTES:
        byte[] bytes = value instanceof GenericFixed fixed ? fixed.bytes() : ((ByteBuffer) value).array();
        return logical instanceof LogicalTypes.Decimal decimal ? new BigDecimal(new BigInteger(bytes), decimal.getScale()).toPlainString() : bytes;
      case INT:
        var day = LocalDate.ofEpochDay((int) value);
        return logical instanceof LogicalTypes.Date && day.getYear() >= 0 && day.getYear() <= 9999 ? day.toString() : value;
      case LONG:
        long number = (long) value;
        var time = Instant.EPOCH.plus(number, java.time.temporal.ChronoUnit.MICROS).atOffset(ZoneOffset.UTC);
        if (logical instanceof LogicalTypes.TimestampMicros && time.getYear() >= 0 && time.getYear() <= 9999)
          return time.format(DateTimeFormatter.ofPattern("uuuu-MM-dd'T'HH:mm:ss.SSSSSSX"));
        return number > -(1L << 53) && number < 1L << 53 ? value : value.toString();
      case STRING:
      case ENUM:
        return value.toString();
      default:
        return value;
    }
  }
}
