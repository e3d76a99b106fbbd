// `nori-swim/sim`: simulates clusters of thousands of nodes in virtual time. Includes the README's experiments.
export { type Detection, type DetectionOptions, measureDetection } from './sim/detection.js';
export { type Conviction, InvariantChecker } from './sim/invariants.js';
export { type LifeguardOptions, type LifeguardParts, type LifeguardResult, tryLifeguard } from './sim/lifeguard.js';
export { type Load, type LoadOptions, measureLoad, measureSpread, type Spread } from './sim/load.js';
export { type CutKind, LAN, type NetworkQuality, SimulatedNetwork } from './sim/network.js';
export { seededRandom } from './sim/rng.js';
export { Simulation, type SimulationObserver, type SimulationOptions, type SimulationStats } from './sim/simulation.js';
