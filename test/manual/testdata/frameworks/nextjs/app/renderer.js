import { hostname } from "node:os";

// Says who renders a cached response: the build, or a replica that renews it.
export function renderer() {
  const inBuild = process.env.NEXT_PHASE === "phase-production-build";
  return `rendered by ${inBuild ? "the build" : hostname()}\n`;
}
