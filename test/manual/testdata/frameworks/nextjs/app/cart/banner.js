"use client";

// The test changes this text, and with it the hashed name of a script.
export default function Banner() {
  return <h1>{`Version 1 of ${process.env.NEXT_PUBLIC_SITE_URL}`}</h1>;
}
