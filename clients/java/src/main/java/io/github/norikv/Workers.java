package io.github.norikv;

import com.google.protobuf.Empty;
import com.google.protobuf.StringValue;
import io.github.norikv.v1.ClusterView;
import io.github.norikv.v1.StoreView;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import io.grpc.protobuf.ProtoUtils;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * The workers of the node behind one connection to an endpoint. A view lists them instead of the node's main port.
 * Event loop only.
 *
 * <p>The client dials only machines that the program has named. A worker therefore counts only if it advertises the
 * host of the endpoint, or the IP address of the connection. Behind a load balancer, it has neither.
 */
final class Workers {
  /** The response has the node's ID in field 1, like a {@code StringValue}, so no generated classes are needed. */
  static final MethodDescriptor<Empty, StringValue> STATUS = MethodDescriptor
      .newBuilder(ProtoUtils.marshaller(Empty.getDefaultInstance()),
          ProtoUtils.marshaller(StringValue.getDefaultInstance()))
      .setType(MethodDescriptor.MethodType.UNARY).setFullMethodName("norikv.v1.Admin/Status").build();
  /** The field of the response that is absent if the node is a single process. */
  static final int WORKER_FIELD = 17;

  private final Dispatcher dispatcher;
  private final Connection owner;
  private final Channel channel;
  private final Map<Integer, Node> byPort = new HashMap<>();
  /** The stores of the latest view that are on the endpoint's host. Several nodes may share it. */
  private List<StoreView> candidates = List.of();
  private @Nullable StringValue status;
  private boolean isAsking;

  Workers(Dispatcher dispatcher, Connection owner, Channel channel) {
    this.dispatcher = dispatcher;
    this.owner = owner;
    this.channel = channel;
  }

  /** Adds the workers that are new in a view, and drops those that it lacks. */
  void follow(ClusterView view) {
    Node node = owner.node;
    List<StoreView> stores = view.getStoresList();
    boolean isListed = node.isWorker || stores.stream().anyMatch(store -> node.isAt(store.getAddress()));
    candidates = isListed ? List.of() : stores.stream().filter(store -> node.portOf(store.getAddress()) > 0).toList();
    if (status == null && !isAsking && !candidates.isEmpty()) askStatus();
    update();
  }

  void dropAll() {
    follow(ClusterView.getDefaultInstance());
  }

  void dialIfDue(long now) {
    for (Node worker : byPort.values()) worker.dialIfDue(now, false);
  }

  private void update() {
    if (status == null || !status.getUnknownFields().hasField(WORKER_FIELD)) return;
    List<Integer> ports = candidates.stream()
        .filter(store -> store.getNodeId().split("~", 2)[0].equals(status.getValue()))
        .map(store -> owner.node.portOf(store.getAddress())).toList();
    for (int port : List.copyOf(byPort.keySet())) {
      if (!ports.contains(port)) dispatcher.nodes.drop(byPort.remove(port));
    }
    for (int port : ports) byPort.computeIfAbsent(port, owner.node::workerAt);
    // An idle client has stopped its timer.
    dialIfDue(Time.now());
  }

  /** After a failure, the next view asks again. */
  private void askStatus() {
    isAsking = true;
    ClientCall<Empty, StringValue> call = channel.newCall(STATUS, CallOptions.DEFAULT);
    call.start(new ClientCall.Listener<>() {
      @Override
      public void onMessage(StringValue response) {
        status = response;
        update();
      }

      @Override
      public void onClose(Status outcome, Metadata trailers) {
        isAsking = false;
      }
    }, Security.headers(owner.token));
    call.sendMessage(Empty.getDefaultInstance());
    call.halfClose();
    call.request(1);
  }
}
