// Stands in for `level` and `classic-level`. STORE is the latter's name, or the path of nori-lsm/abstract-level.
import { createRequire } from 'node:module';

const { NoriLevel, ClassicLevel: Original } = createRequire(import.meta.url)(process.env.STORE);
export const Level = NoriLevel ?? Original;
export const ClassicLevel = Level;
