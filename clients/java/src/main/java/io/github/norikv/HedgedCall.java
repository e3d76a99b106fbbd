package io.github.norikv;

import io.grpc.Attributes;
import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.Status;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * A call of the handshake that is repeated while no response arrives. It continues as the first call that responds,
 * and cancels the others. Event loop only.
 *
 * <p>A gRPC proxy chooses a node for each call, and may keep choosing a frozen one. If a new connection started over
 * after one such call, its chances would be too low for a lock to survive the backoff between connections.
 */
final class HedgedCall<Q, R> extends ClientCall<Q, R> {
  private static final long DELAY = 250 * Time.MS;
  private static final int CALLS_MAX = 4;

  private final Supplier<ClientCall<Q, R>> newCall;
  private final List<ClientCall<Q, R>> calls = new ArrayList<>();
  /** What has been done with the call so far, which each repetition does too. */
  private final List<Consumer<ClientCall<Q, R>>> steps = new ArrayList<>();
  private @Nullable ClientCall<Q, R> chosen;
  private long dueAt;

  HedgedCall(Supplier<ClientCall<Q, R>> newCall) {
    this.newCall = newCall;
  }

  /** Repeats the call if that is due. Call it regularly once the channel is connected. */
  void tick(long now) {
    if (chosen != null || calls.isEmpty() || calls.size() == CALLS_MAX || now < dueAt) return;
    if (dueAt != 0) addCall();
    dueAt = now + DELAY;
  }

  private void addCall() {
    ClientCall<Q, R> call = newCall.get();
    calls.add(call);
    steps.forEach(step -> step.accept(call));
  }

  private void apply(Consumer<ClientCall<Q, R>> step) {
    if (chosen != null) {
      step.accept(chosen);
      return;
    }
    steps.add(step);
    calls.forEach(step);
  }

  /** Returns whether this is the first call that has responded. */
  private boolean choose(ClientCall<Q, R> call) {
    if (chosen != null) return chosen == call;
    chosen = call;
    calls.remove(call);
    calls.forEach(other -> other.cancel("Another call has responded first", null));
    calls.clear();
    steps.clear();
    return true;
  }

  @Override
  public void start(Listener<R> listener, Metadata headers) {
    steps.add(call -> {
      // A call takes ownership of its headers.
      var copy = new Metadata();
      copy.merge(headers);
      call.start(new Relay(call, listener), copy);
    });
    addCall();
  }

  @Override
  public void request(int messages) {
    apply(call -> call.request(messages));
  }

  @Override
  public void sendMessage(Q message) {
    if (chosen != null) chosen.sendMessage(message);
    else apply(call -> call.sendMessage(message));
  }

  @Override
  public void halfClose() {
    apply(ClientCall::halfClose);
  }

  @Override
  public void cancel(@Nullable String message, @Nullable Throwable cause) {
    apply(call -> call.cancel(message, cause));
  }

  @Override
  public boolean isReady() {
    return chosen != null && chosen.isReady();
  }

  @Override
  public Attributes getAttributes() {
    return chosen == null ? Attributes.EMPTY : chosen.getAttributes();
  }

  private final class Relay extends Listener<R> {
    private final ClientCall<Q, R> call;
    private final Listener<R> listener;

    Relay(ClientCall<Q, R> call, Listener<R> listener) {
      this.call = call;
      this.listener = listener;
    }

    @Override
    public void onHeaders(Metadata headers) {
      if (choose(call)) listener.onHeaders(headers);
    }

    @Override
    public void onMessage(R message) {
      if (chosen == call) listener.onMessage(message);
    }

    @Override
    public void onReady() {
      if (chosen == call) listener.onReady();
    }

    @Override
    public void onClose(Status status, Metadata trailers) {
      if (choose(call)) listener.onClose(status, trailers);
    }
  }
}
