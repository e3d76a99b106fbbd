package io.github.norikv;

import static io.github.norikv.Checks.builder;
import static io.github.norikv.Checks.check;
import static io.github.norikv.Checks.eventually;

import com.google.protobuf.StringValue;
import com.google.protobuf.UnknownFieldSet;
import io.github.norikv.NoriException.Code;
import io.github.norikv.v1.ClusterView;
import io.github.norikv.v1.StoreView;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/** Routing to the workers of a configured node. */
@ExtendWith(ScriptedNodes.class)
final class WorkersTest {
  /** Keys in the shards 0, 1 and 2 of 3. */
  private static final List<String> KEYS = List.of("user:42", "a", "order:456");
  private static final List<String> MEMBERS = List.of("n1", "n1~1", "n2~1");

  /** A view in which the member at each address leads one shard. */
  private static ClusterView.Builder view(ScriptedNode main, String... addresses) {
    var view = main.view().setKeyHash(KeyHash.NAME).setShardCount(3);
    for (int i = 0; i < 3; i++) {
      view.addShardLeaders(i < addresses.length ? i + 1 : 0).addShardTerms(1);
    }
    for (int i = 0; i < addresses.length; i++) {
      view.addStores(StoreView.newBuilder().setNodeId(MEMBERS.get(i)).setAddress(addresses[i]));
    }
    return view;
  }

  /** Connects to the main port of n1. Gets return the address that has served them. */
  private static NoriClient connect(ScriptedNode main, ScriptedNode... others) {
    var worker = UnknownFieldSet.Field.newBuilder().addVarint(0).build();
    main.status = StringValue.newBuilder().setValue("n1")
        .setUnknownFields(UnknownFieldSet.newBuilder().addField(Workers.WORKER_FIELD, worker).build()).build();
    main.onRow = row -> row.found(row.node().address);
    for (ScriptedNode other : others) other.onRow = main.onRow;
    return builder(main).connect();
  }

  private static void publish(ClusterView.Builder view, ScriptedNode... nodes) {
    for (ScriptedNode node : nodes) node.publish(view);
  }

  private static boolean goesTo(NoriClient db, int shard, ScriptedNode node) {
    return Stream.generate(() -> db.get(KEYS.get(shard)).orElseThrow().value()).limit(10)
        .allMatch(node.address::equals);
  }

  private static void awaitRoute(NoriClient db, int shard, ScriptedNode node) {
    eventually("shard " + shard + " goes to " + node.address, () -> goesTo(db, shard, node));
  }

  @Test
  void operationsGoToTheWorkersOfAConfiguredNodeWhileTheViewListsThem(ScriptedNode main, ScriptedNode first,
      ScriptedNode second, ScriptedNode stranger) {
    try (NoriClient db = connect(main, first, second, stranger)) {
      publish(view(main, first.address, second.address, stranger.address), main, first, second);
      awaitRoute(db, 0, first);
      awaitRoute(db, 1, second);
      check(goesTo(db, 2, main) && stranger.streams.isEmpty(), "another node's worker is not dialed");

      second.onRow = second.rows::add;
      var put = db.putAsync(KEYS.get(1), "value");
      ScriptedNode.Row row = second.next();
      main.publish(view(main, first.address));
      eventually("the stream of a removed worker ends", () -> second.openStreams.get() == 0);
      row.succeed();
      put.join();
      check(goesTo(db, 1, main) && goesTo(db, 0, first), "only the removed worker is left out");
      main.endWatch();
      eventually("the workers end with the view", () -> first.openStreams.get() == 0);
    }
  }

  @Test
  void onlyWorkersOnTheEndpointsHostAreDialed(ScriptedNode main, ScriptedNode first, ScriptedNode second) {
    try (NoriClient db = connect(main, first, second)) {
      publish(view(main, first.address, "127.0.0.2:" + second.port), main, first);
      awaitRoute(db, 0, first);
      check(goesTo(db, 1, main) && second.streams.isEmpty(), "the port is not tried on the endpoint's host");
    }
  }

  @Test
  void aSingleProcessBehindAPublishedPortIsNotDialed(ScriptedNode main, ScriptedNode own) {
    main.onRow = row -> row.found(main.address);
    try (NoriClient db = builder(main).connect()) {
      main.publish(view(main, own.address));
      for (int i = 0; i < 20; i++) check(goesTo(db, 0, main), "the endpoint serves");
      check(own.streams.isEmpty(), "the advertised port is not dialed");
    }
  }

  @Test
  void aSilentOrForeignWorkerPortDelaysNothing(ScriptedNode main, ScriptedNode successor) throws IOException {
    successor.clusterId = ScriptedNode.SUCCESSOR;
    try (var silent = new ServerSocket(0, 1, InetAddress.getByName("127.0.0.1"));
        NoriClient db = connect(main, successor)) {
      var view = view(main, "127.0.0.1:" + silent.getLocalPort(), successor.address);
      main.publish(view);
      eventually("the client dials the foreign port twice", () -> {
        check(goesTo(db, 0, main) && goesTo(db, 1, main), "the endpoint serves");
        return successor.watchers.get() >= 2;
      });
      check(successor.streams.isEmpty() && main.streams.size() == 1, "the client stays with its cluster");
    }
  }

  @Test
  void anOperationOnAFailingWorkerMovesToTheEndpoint(ScriptedNode main, ScriptedNode first,
      ScriptedNode second) {
    try (NoriClient db = connect(main, first, second)) {
      publish(view(main, first.address, second.address), main, first, second);
      awaitRoute(db, 0, first);
      awaitRoute(db, 1, second);
      main.onRow = main.rows::add;
      first.onRow = row -> row.refuse(Code.QUORUM_UNAVAILABLE);
      var refused = db.putAsync(KEYS.get(0), "value");
      main.next().refuse(Code.QUORUM_UNAVAILABLE);
      Checks.fails(Code.QUORUM_UNAVAILABLE, refused);

      second.onRow = second.rows::add;
      var put = db.putAsync(KEYS.get(1), "value");
      long sequence = second.next().sequence();
      second.stop();
      ScriptedNode.Row retry = main.next();
      check(retry.sequence() == sequence, "the retry is the same write");
      retry.succeed();
      put.join();
    }
  }
}
