import { cacheLife } from "next/cache";
import { renderer } from "../renderer";

async function cachedText() {
  "use cache";
  cacheLife("max");
  return renderer();
}

export async function GET() {
  return new Response(await cachedText());
}
