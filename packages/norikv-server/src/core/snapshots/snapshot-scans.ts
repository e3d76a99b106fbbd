import type { Clock } from 'nori-io';
import { LIMITS } from 'norikv-protocol';
import { type GroupId, groupIdAt } from '../../domain/cluster/groups.js';
import type { SharedByUsers } from '../../domain/holders.js';
import { asNodeError } from '../../domain/node-error.js';
import {
  decodePartRequest,
  decodePartResponse,
  encodePartRequest,
  encodePartResponse,
  GroupSet,
} from '../../domain/peer-calls/scan-part.js';
import type { ScanPage, ScanQuery } from '../../ports/kv.js';
import type { Claim, SnapshotView } from '../../ports/snapshot-calls.js';
import type { Router } from '../requests/router.js';
import { PageBuilder, type PageShape } from '../scan/page-builder.js';
import { partBytesMax, SMALL_PAGE_MAX, shareOf } from '../scan/part-limits.js';
import { pageOf, shapeOf } from '../scan/scan.js';
import { ScanAdmission } from '../scan/scan-admission.js';
import { joinParts } from '../scan/scan-merge.js';
import { rangeOf } from '../scan/scan-range.js';
import { type Merged, SHARED_SKIP_BUDGET } from '../scan/scan-read.js';
import { ScanSlicer } from '../scan/scan-slicer.js';
import type { Store } from '../store/store.js';
import type { HeldCuts } from './held-cuts.js';
import type { Mirrors } from './mirrors.js';
import type { PinnedPage, PinnedState } from './pinned-state.js';
import { byPinner, type PinnerCalls, pinnerOf } from './pinner-calls.js';
import { checkRangeIn } from './prefix-checks.js';

/** Few large pages are read at once (`ScanAdmission`). One that waits longer for a pinner lets another begin. */
const LATE_PART_MS = 100;
const NO_GROUPS = GroupSet.ofSize(0);

export interface SnapshotScansDependencies extends SharedByUsers {
  readonly nodeId: string;
  readonly store: Store;
  readonly router: Router;
  readonly held: HeldCuts;
  readonly pinners: PinnerCalls;
  readonly mirrors: Mirrors;
  readonly clock: Clock;
}

/** How many keys each pinner is asked for: its expected share of the page, or a whole page. */
type PartSize = 'share' | 'page';

interface PageRequest extends PinnedPage {
  readonly view: SnapshotView;
  readonly deadlineMs: number;
}

/** Reads the pages of snapshots. Each group comes from a mirror or from its pinner, whichever member leads it now. */
export class SnapshotScans {
  readonly #deps: SnapshotScansDependencies;
  readonly #admission: ScanAdmission;
  readonly #allGroups: readonly GroupId[];

  constructor(deps: SnapshotScansDependencies) {
    this.#deps = deps;
    this.#admission = new ScanAdmission(deps.clock, deps.store.refusals, deps);
    this.#allGroups = Array.from({ length: deps.router.groupCount }, (_, at) => groupIdAt(at));
  }

  /** @throws NodeError */
  async page(view: SnapshotView, query: ScanQuery): Promise<ScanPage> {
    const { router, mirrors, clock } = this.#deps;
    const { prefix, deadlineMs } = query;
    const slicer = new ScanSlicer(query, clock);
    const skipMs = skipMsWithin(deadlineMs - clock.monotonic());
    const page = { view, deadlineMs, shape: shapeOf(query), range: rangeOf(query), slicer, skipMs };
    checkRangeIn(view.prefix, page.range);
    const pinnedGroup = view.prefix && router.groupOfPrefix(view.prefix);
    const onlyGroup = pinnedGroup ?? router.groupOfPrefix(prefix);
    const groups = onlyGroup === undefined ? this.#allGroups : [onlyGroup];
    const read = (partSize: PartSize): Promise<Merged> =>
      this.#read(groups, page, mirrors.find(view, prefix), partSize).catch((error: unknown) => {
        if (asNodeError(error).code !== 'CORRUPTION') throw error;
        mirrors.drop();
        return this.#read(groups, page, undefined, partSize);
      });
    slicer.check();
    const merged = await this.#admission.run(query, async () => {
      const first = await read('share');
      const { keysMax } = page.shape;
      this.#admission.notePage(keysMax, first.count);
      // If the keys are spread unevenly, the shares do not fill the page. A small page is worth a second try.
      const isShort = keysMax <= SMALL_PAGE_MAX && first.count < keysMax && first.resume !== undefined;
      return isShort && view.pinners.length > 1 ? read('page') : first;
    });
    const isLong = merged.resume !== undefined && (query.token.length > 0 || merged.count > SMALL_PAGE_MAX);
    if (isLong && pinnedGroup === undefined && this.#gainsFromMirror(groups, page)) mirrors.request(view, prefix);
    return pageOf(merged, page.shape);
  }

  /** As for ordinary scans, reading the local followers pays only if their data fits into the cache. */
  #gainsFromMirror(groups: readonly GroupId[], { view, shape }: PageRequest): boolean {
    const { store, nodeId } = this.#deps;
    const canCache = !store.storage.exceedsCache || (shape.content !== 'values' && store.storage.cachesKeys);
    return canCache && groups.some((group) => store.isActive(group) && pinnerOf(view, group) !== nodeId);
  }

  async #read(
    groups: readonly GroupId[],
    page: PageRequest,
    mirror: PinnedState | undefined,
    partSize: PartSize,
  ): Promise<Merged> {
    const { nodeId, held, pinners } = this.#deps;
    const { view, shape, range, deadlineMs } = page;
    const isLocal = (group: GroupId): boolean => mirror?.positions.has(group) ?? pinnerOf(view, group) === nodeId;
    const local = groups.filter(isLocal);
    const needed = byPinner(view, groups, (group) => group);
    const remote = [
      ...byPinner(
        view,
        groups.filter((group) => !isLocal(group)),
        (group) => group,
      ),
    ];
    pinners.renewOthers(view, needed);
    if (mirror === undefined && remote.length === 0) return held.scan(view, local, page);
    const slotMs = this.#admission.mayWaitOutside(shape.keysMax) ? 0 : LATE_PART_MS;
    if (local.length === 0 && remote.length === 1)
      return this.#admission.whileBlocked(this.#ask(...remote[0]!, page, shape), slotMs);

    const limit = Math.min(shape.keysMax, LIMITS.scanLimitMax);
    const content = shape.content === 'values' ? 'values' : 'keys';
    const bytesMax = partBytesMax(remote.length + Math.min(1, local.length));
    const parts = Promise.all(
      remote.map(([pinner, ownGroups]) => {
        const keysMax = partSize === 'page' ? limit : shareOf(limit, ownGroups.length / groups.length);
        return this.#ask(pinner, ownGroups, page, { ...shape, content, keysMax, bytesMax });
      }),
    );
    const confirmed = mirror && pinners.renew(view, [...needed.keys()], deadlineMs);
    const responses = this.#admission.whileBlocked(Promise.all([parts, confirmed]), slotMs);
    const merge = async (): Promise<Merged> => {
      if (local.length > 0) return mirror?.scan(local, page, parts) ?? held.scan(view, local, page, parts);
      const { entries, resume } = joinParts(await parts, range.reverse);
      const built = new PageBuilder(shape);
      const fits = entries.every((entry) => built.addRemote(entry));
      return { entries: built.entries, count: built.count, resume: fits ? resume : built.last };
    };
    const merged = merge();
    // `ScanAdmission` must count the page as running again before it ends.
    await Promise.allSettled([responses, merged]);
    await responses;
    return merged;
  }

  #ask(
    pinner: string,
    ownGroups: readonly GroupId[],
    { view, range, deadlineMs }: PageRequest,
    shape: PageShape,
  ): Promise<Merged> {
    const { pinners, router } = this.#deps;
    const { content, withExpiry, keysMax, bytesMax } = shape;
    const groups = GroupSet.ofSize(router.groupCount);
    for (const group of ownGroups) groups.add(group);
    const wanted = {
      groups,
      limit: Number.isFinite(keysMax) ? keysMax : 0,
      bytesMax,
      withExpiry,
      keysOnly: content === 'keys',
    };
    return pinners.call(pinner, deadlineMs, async (member, timeoutMs) => {
      const part = encodePartRequest({ ...range, ...wanted, timeoutMs, consistency: 'lease', maxStalenessMs: 0 });
      const response = await member.scan({ cut: view.cut, handle: view.handle, part, countOnly: content === 'count' });
      return { ...decodePartResponse(response.part), count: response.count };
    });
  }

  /** Reads this pinner's part for another member. @throws NodeError */
  async servePart(claim: Claim, part: Uint8Array, countOnly: boolean): Promise<{ part: Uint8Array; count: number }> {
    const { held, clock } = this.#deps;
    const request = decodePartRequest(part);
    const shape = { ...shapeOf({ ...request, countOnly }), bytesMax: request.bytesMax };
    const slicer = new ScanSlicer({ deadlineMs: clock.monotonic() + request.timeoutMs, signal: undefined }, clock);
    const page = { range: request, shape, slicer, skipMs: skipMsWithin(request.timeoutMs) };
    const { entries, resume, count } = await held.scan(claim, [...request.groups], page);
    return { part: encodePartResponse({ served: request.groups, blank: NO_GROUPS, resume, entries }), count };
  }
}

const skipMsWithin = (timeoutMs: number): number =>
  Math.min(SHARED_SKIP_BUDGET.maxMs, SHARED_SKIP_BUDGET.share * timeoutMs);
