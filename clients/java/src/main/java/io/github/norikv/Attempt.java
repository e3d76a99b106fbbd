package io.github.norikv;

import io.github.norikv.v1.TxnRequest;
import io.github.norikv.v1.ViewKind;
import org.jspecify.annotations.Nullable;

/** One transmission of an operation. It collects the rows of the response, which may arrive in several frames. */
final class Attempt {
  private static final long TIMEOUT = 2_000 * Time.MS;
  private static final long QUEUED_MAX = 10_000 * Time.MS;

  final Operation<?> operation;
  final Connection connection;
  final int firstId;
  /** On the clock of {@link Health#now}. */
  final long sentAt;
  /** From when a result is due. Until then, a healthy node may hold the request. */
  final long dueAt;
  final Request.Row[] response;
  /** The rows without a result. */
  int missing;
  @Nullable NoriException failure;
  /** Never overdue, because a retry cannot reveal the outcome. */
  boolean isLastResort;
  /** When its operation came back to wait for it, after a later attempt was refused. */
  long resumedAt;
  private final long timeout;

  /** @param unansweredBytes what the connection may have to upload until the node has this attempt */
  Attempt(Operation<?> operation, Connection connection, int firstId, long unansweredBytes) {
    this.operation = operation;
    this.connection = connection;
    this.firstId = firstId;
    sentAt = connection.health.now();
    missing = operation.rows;
    response = new Request.Row[missing];
    long hold = operation.isTxn ? holdOf(operation.request.txn().message()) : 0;
    dueAt = sentAt + hold;
    timeout = hold + (TIMEOUT << Math.min(operation.stalls, 16)) + Health.uploadTime(unansweredBytes);
  }

  /** How long a healthy node may keep the request waiting for a lock, or in a contention queue. */
  private long holdOf(TxnRequest request) {
    if (request.getOpenView() != ViewKind.VIEW_KIND_TRANSACTION) return request.getLock().getWaitMs() * Time.MS;
    return Math.min(QUEUED_MAX, (operation.deadline - Time.now()) / 2);
  }

  boolean isOverdue() {
    Health health = connection.health;
    return !isLastResort && health.now() - Math.max(Math.max(sentAt, resumedAt), health.excusedUntil()) >= timeout;
  }
}
