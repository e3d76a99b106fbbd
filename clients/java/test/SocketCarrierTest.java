package io.github.norikv;

import static io.github.norikv.Checks.check;

import com.google.protobuf.ByteString;
import io.github.norikv.v1.OperationFrame;
import io.github.norikv.v1.ResultFrame;
import io.grpc.Metadata;
import io.grpc.Status;
import io.grpc.netty.shaded.io.netty.buffer.ByteBuf;
import io.grpc.netty.shaded.io.netty.buffer.ByteBufUtil;
import io.grpc.netty.shaded.io.netty.buffer.Unpooled;
import io.grpc.netty.shaded.io.netty.channel.embedded.EmbeddedChannel;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Test;

/** Tests the messages, credit and pings of an upgraded connection. Opens no connection. */
final class SocketCarrierTest {
  private static final ByteString ACCEPTANCE =
      Bytes.of("HTTP/1.1 101 Switching Protocols\r\nUpgrade: norikv-frames/1\r\n\r\n");
  private static final ByteString PING = message(UpgradeReader.PING);
  private static final ByteString READY = message(UpgradeReader.PONG, (byte) 1);

  /** The node's side of a carrier. */
  private static final class Peer implements SocketCarrier.Listener {
    final List<String> events = new ArrayList<>();
    final VirtualTimer timer = new VirtualTimer(Runnable::run);
    final EmbeddedChannel channel = new EmbeddedChannel();
    final SocketCarrier carrier = new SocketCarrier(timer, 3_000, this, () -> events.add("ready"));

    Peer() {
      // The time 0 means "never".
      timer.pause(Duration.ofNanos(1));
      carrier.attach(channel, null, "");
    }

    static Peer open() {
      var peer = new Peer();
      peer.send(ACCEPTANCE.concat(READY));
      check(peer.received().equals(PING) && peer.events.remove("open"), "the first pong opens the carrier");
      return peer;
    }

    void send(ByteString bytes) {
      if (channel.isOpen()) channel.writeInbound(Unpooled.wrappedBuffer(bytes.toByteArray()));
      timer.advance(Duration.ZERO);
    }

    ByteString received() {
      ByteString all = ByteString.EMPTY;
      for (ByteBuf next = channel.readOutbound(); next != null; next = channel.readOutbound()) {
        all = all.concat(ByteString.copyFrom(ByteBufUtil.getBytes(next)));
        next.release();
      }
      return all;
    }

    void expect(String... expected) {
      check(events.equals(List.of(expected)), List.of(expected) + ", not " + events);
    }

    @Override
    public void onOpen() {
      events.add("open");
    }

    @Override
    public void onBytes() {}

    @Override
    public void onMessageEnd() {}

    @Override
    public void onFrame(ResultFrame results) {
      events.add("frame " + results.getIdsList());
    }

    @Override
    public void onUnready() {
      events.add("unready");
    }

    @Override
    public void onEnd(Status status, Metadata trailers) {
      events.add(status.getCode() + ": " + NoriException.ofTransport(status.asException()).getMessage());
    }
  }

  private static ByteString message(int type, byte... body) {
    ByteBuffer bytes = ByteBuffer.allocate(5 + body.length).put((byte) type).putInt(body.length).put(body);
    return ByteString.copyFrom(bytes.flip());
  }

  private static ByteString credit(int bytes) {
    return message(UpgradeReader.CREDIT, ByteBuffer.allocate(4).putInt(bytes).array());
  }

  @Test
  void aMessageStopsAtTheEndOfTheCreditAndNothingInterruptsIt() {
    Peer peer = Peer.open();
    var frame = OperationFrame.newBuilder().addKeys(ByteString.copyFrom(new byte[200_000])).build();
    peer.carrier.send(frame);
    ByteString first = peer.received();
    check(first.size() == 65_535 - PING.size() && !peer.carrier.isReady(), "the ping has used credit too");
    peer.send(PING.concat(credit(0)).concat(credit(1)));
    ByteString second = peer.received();
    check(second.size() == 1, "only the credit is used");
    peer.events.clear();
    peer.send(credit(-1));
    ByteString expected = message(UpgradeReader.FRAME, frame.toByteArray()).concat(message(UpgradeReader.PONG));
    check(first.concat(second).concat(peer.received()).equals(expected), "the pong follows the frame");
    peer.expect("ready");
  }

  @Test
  void aPongAnswersOnlyTheChecksBeforeItsPing() {
    Peer peer = Peer.open();
    peer.carrier.ping(isReady -> peer.events.add("first " + isReady));
    peer.carrier.ping(isReady -> peer.events.add("second " + isReady));
    check(peer.received().equals(PING), "one ping is in flight");
    peer.send(READY);
    peer.expect("first true");
    check(peer.received().equals(PING), "the next ping follows");
    ByteString unready = message(UpgradeReader.PONG, (byte) 0);
    peer.send(unready.concat(unready));
    peer.expect("first true", "unready", "second false", "unready");
  }

  @Test
  void aQuietNodeIsPingedAndASilentOneIsLeft() {
    Peer peer = Peer.open();
    peer.timer.advance(Duration.ofSeconds(10));
    check(peer.received().equals(PING), "the client pings");
    peer.send(READY);
    peer.timer.advance(Duration.ofSeconds(12));
    peer.expect();
    peer.timer.advance(Duration.ofSeconds(1));
    peer.expect("UNAVAILABLE: no response to a ping");
    check(!peer.channel.isOpen() && peer.timer.isIdle(), "nothing is left");
  }

  @Test
  void aSlowDownloadGetsSignsOfLife() {
    Peer peer = Peer.open();
    ByteString large = message(UpgradeReader.FRAME, new byte[100]);
    for (int at = 0; at < 10; at++) {
      peer.timer.advance(Duration.ofSeconds(5));
      peer.send(large.substring(at, at + 1));
      check(peer.received().equals(message(UpgradeReader.PONG)), "the client says that it is alive");
    }
    peer.expect();
  }

  @Test
  void anUpgradeWithoutAPongTimesOutUnlessItIsClosed() {
    var peer = new Peer();
    peer.send(ACCEPTANCE);
    peer.timer.advance(Duration.ofSeconds(10));
    peer.expect("UNAVAILABLE: no response to the upgrade");
    var closed = new Peer();
    closed.carrier.close();
    check(!closed.channel.isOpen() && closed.timer.isIdle(), "nothing is left");
  }

  @Test
  void anOversizedMessageFailsBeforeItsBody() {
    Peer peer = Peer.open();
    peer.send(ByteString.fromHex("00ffffffff"));
    peer.expect("UNAVAILABLE: the node sent a message of type 0 with 4294967295 bytes");
  }

  private static List<String> eventsOf(byte[] input, Random chunks) {
    var peer = new Peer();
    for (int at = 0, bytes; at < input.length; at += bytes) {
      bytes = chunks == null ? input.length : 1 + chunks.nextInt(Math.min(20, input.length - at));
      peer.send(ByteString.copyFrom(input, at, bytes));
    }
    peer.channel.finishAndReleaseAll();
    peer.timer.advance(Duration.ZERO);
    check(peer.events.stream().filter(each -> each.contains(": ")).count() == 1, "one end, not " + peer.events);
    return peer.events;
  }

  @Test
  void damagedInputEndsOnceHoweverItIsSplit() {
    byte[] trailers = Bytes.of("grpc-status: 16\r\ngrpc-message: a+b%20%C3%A9\r\n").toByteArray();
    byte[] valid = ACCEPTANCE.concat(READY).concat(PING).concat(credit(7))
        .concat(message(UpgradeReader.FRAME, ResultFrame.newBuilder().addIds(5).build().toByteArray()))
        .concat(message(UpgradeReader.END, trailers)).toByteArray();
    var expected = List.of("open", "frame [5]", "UNAUTHENTICATED: a+b \u00e9");
    check(eventsOf(valid, null).equals(expected), "valid input is read");
    for (int seed = 0; seed < 1_000; seed++) {
      var random = new Random(seed);
      byte[] input = valid.clone();
      for (int i = seed % 3; i > 0; i--) input[random.nextInt(input.length)] = (byte) random.nextInt();
      check(eventsOf(input, random).equals(eventsOf(input, null)), "splitting changes nothing, with seed " + seed);
    }
  }
}
