export { clientsOf, createGates, initiatorOf, isInitiator, type KnownAs, type StorageGate } from "./gates.ts";
export { createStorage, type ReadObjects } from "./storage.ts";
