// Measures the CPU time of a process and its descendants. Needs Linux. A browser's own figures have a resolution of 10 ms.
import { readFileSync, readdirSync } from "node:fs";

/** Processes and threads can end while they are listed. @template T @param {() => T} read @returns {T | undefined} */
function unlessEnded(read) {
  try {
    return read();
  } catch (error) {
    if (["ENOENT", "ESRCH"].includes(/** @type {{ code: string }} */ (error).code)) return undefined;
    throw error;
  }
}

/** @param {string} path @returns {string | undefined} */
const readProc = (path) => unlessEnded(() => readFileSync(`/proc/${path}`, "latin1"));

/** @param {number} root @returns {Map<string, number>} Nanoseconds by thread id. */
function threadTimes(root) {
  const parents = readdirSync("/proc").filter(Number).map((pid) => [pid, readProc(`${pid}/stat`)?.match(/.*\) . (\d+)/s)?.[1]]);
  const tree = [String(root)], times = new Map();
  for (const pid of tree) {
    for (const [child, parent] of parents) if (parent === pid) tree.push(child);
    for (const thread of unlessEnded(() => readdirSync(`/proc/${pid}/task`)) ?? []) {
      const figures = readProc(`${pid}/task/${thread}/schedstat`);
      if (figures) times.set(thread, parseInt(figures));
    }
  }
  return times;
}

/** Threads that end during `work` do not count. @param {number} root A process id. @param {() => Promise<unknown>} work */
export async function cpuMsDuring(root, work) {
  const before = threadTimes(root);
  await work();
  return [...threadTimes(root)].reduce((sum, [thread, ns]) => sum + ns - (before.get(thread) ?? 0), 0) / 1e6;
}
