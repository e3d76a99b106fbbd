package io.github.norikv;

import static io.github.norikv.Checks.check;
import static io.github.norikv.Checks.fails;

import io.github.norikv.NoriException.Code;
import java.math.BigInteger;
import java.util.List;
import java.util.Objects;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/** The bounds of ranges, and the limits of parts. The conformance suite has the shared vectors. */
@ExtendWith(ScriptedNodes.class)
final class KeyFormatTest {
  private static final String FIVE = "o:0000000000000005";
  private static final KeyFormat ORDERS = KeyFormat.of("o", KeyPart.INTEGER);

  private static void expect(KeyRange range, String start, String end) {
    check(range.start().equals(start) && Objects.equals(range.end(), end), range.start() + " to " + range.end());
  }

  @Test
  void aRangeHasBothBoundsOfItsType() {
    KeyFormat lines = KeyFormat.of("o", KeyPart.INTEGER, "line", KeyPart.TEXT);
    expect(ORDERS.range().from(5), FIVE, "o:9007199254740991\0");
    expect(ORDERS.range().before(5), "o:-0992800745259009", FIVE);
    expect(lines.range().from(5).to(5), FIVE + ":line:", FIVE + ":line;");
    expect(lines.range().from(5).before(5), FIVE + ":line:", FIVE);
    expect(lines.range(5), FIVE + ":line:!", null);
    expect(KeyFormat.of("t", KeyPart.TAG).range(), "t:{", "t:|");
    fails(Code.INVALID_ARGUMENT, () -> KeyFormat.of("t", KeyPart.TAG).range().from("a"));
  }

  @Test
  void aRangeKeepsANarrowerBoundOfItsScan(ScriptedNode node) {
    try (NoriClient db = Checks.builder(node).connect()) {
      var range = db.scan().after(FIVE).range(ORDERS.range()).rangeToDelete();
      check(range.getStart().toStringUtf8().equals(FIVE) && range.getStartExclusive() && range.hasEnd(), "after");
    }
  }

  @Test
  void aFloatRefusesAnIntegerThatItWouldRound() {
    KeyFormat format = KeyFormat.of(KeyPart.FLOAT);
    for (Object rounded : List.of((1L << 53) + 1, Long.MAX_VALUE, BigInteger.TEN.pow(400))) {
      fails(Code.INVALID_ARGUMENT, () -> format.key(rounded));
    }
    check(format.key(1L << 60).equals(format.key(0x1p60)), "an exact one");
  }

  @Test
  void anInt64KeepsItsExtremes() {
    KeyFormat format = KeyFormat.of(KeyPart.INT64);
    check(format.key(Long.MIN_VALUE).equals("-0776627963145224192"), "the lowest key");
    for (long value : List.of(Long.MIN_VALUE, -1L, Long.MAX_VALUE)) {
      check(format.parse(format.key(value)).equals(List.of(value)), "the value " + value);
    }
  }
}
