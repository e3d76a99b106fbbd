// The Storage view: fsync latency, write stalls, compaction and the LSM tree of each node.
import type { Sample } from '../src/ports/monitoring.js';
import { Chart } from './chart.js';
import { colorOf } from './colors.js';
import { EncryptionRows, OldKeys } from './encryption.js';
import { bytes, count, milliseconds, share } from './format.js';
import { IntegrityRows } from './integrity.js';
import type { Model } from './model.js';

/** Null without lookups. */
const hitRate = ({ cacheHits, cacheMisses }: Sample): number | null =>
  cacheHits + cacheMisses > 0 ? cacheHits / (cacheHits + cacheMisses) : null;

export const Storage = ({ model }: { readonly model: Model }) => {
  const { nodes } = model.report;
  const deepest = Math.max(
    0,
    ...nodes.map(({ report }) => report?.storage.levelTables.findLastIndex((tables) => tables > 0) ?? 0),
  );
  const most = Math.max(1, ...nodes.flatMap(({ report }) => report?.storage.levelBytes ?? []));
  return (
    <>
      <div class="charts">
        <Chart model={model} title="WAL fsync latency" value={({ syncMs }) => syncMs || null} format={milliseconds} />
        <Chart model={model} title="Write stalls (share of time)" value={({ stalled }) => stalled} format={share} />
        <Chart
          model={model}
          title="Write throughput (per second)"
          value={({ writtenBytes }) => writtenBytes}
          format={bytes}
        />
        <Chart
          model={model}
          title="Compaction output (per second)"
          value={({ mergedBytes }) => mergedBytes}
          format={bytes}
        />
        <Chart model={model} title="Block cache hit rate" value={hitRate} format={share} />
      </div>
      <OldKeys model={model} />
      <section class="cards">
        {nodes.map(({ nodeId, report }, position) => (
          <article class="card node" key={nodeId}>
            <h3>
              <i style={{ background: colorOf(position) }} /> {nodeId}
            </h3>
            {report === undefined ? (
              <p class="dim">No report from this node.</p>
            ) : (
              <>
                <table class="levels">
                  <thead>
                    <tr>
                      <th scope="col">Level</th>
                      <th scope="col">SSTables</th>
                      <th scope="col">Size</th>
                    </tr>
                  </thead>
                  <tbody>
                    {report.storage.levelTables.slice(0, deepest + 1).map((tables, level) => (
                      <tr key={level}>
                        <td>{level}</td>
                        <td>{count(tables)}</td>
                        <td style={{ '--share': (report.storage.levelBytes[level] ?? 0) / most }}>
                          {bytes(report.storage.levelBytes[level] ?? 0)}
                        </td>
                      </tr>
                    ))}
                  </tbody>
                </table>
                <dl>
                  <dt>Memtable size</dt>
                  <dd>{bytes(report.storage.memtableBytes)}</dd>
                  <dt>Memtables awaiting flush</dt>
                  <dd>{count(report.latest?.sealedMemtables ?? 0)}</dd>
                  <dt>Raft log size</dt>
                  <dd>{bytes(report.log.bytes)}</dd>
                  <dt>Block cache size</dt>
                  <dd>{bytes(report.storage.blockCacheBytes)}</dd>
                  {report.storage.keyFiles !== undefined && (
                    <>
                      <dt>Scan indexes on disk</dt>
                      <dd>{bytes(report.storage.keyFiles.bytes)}</dd>
                      <dt>Scan indexes in memory</dt>
                      <dd>{bytes(report.storage.keyFiles.memoryBytes)}</dd>
                    </>
                  )}
                  <dt>SSTable reads/s</dt>
                  <dd>{count(report.latest?.tableReads ?? 0)}</dd>
                  {report.integrity !== undefined && <IntegrityRows status={report.integrity} nowMs={report.atMs} />}
                  {report.encryption !== undefined && <EncryptionRows status={report.encryption} />}
                </dl>
              </>
            )}
          </article>
        ))}
      </section>
    </>
  );
};
