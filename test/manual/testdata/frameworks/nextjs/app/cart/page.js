import { cookies } from "next/headers";
import { Suspense } from "react";
import Banner from "./banner";

async function Cart() {
  const cart = (await cookies()).get("cart")?.value ?? "empty";
  if (cart === "unreadable") {
    throw new Error("the cart is unreadable");
  }

  // The action closes over this variable, so Next.js encrypts it into the form.
  const shelf = `shelf-${cart.length}`;
  async function addToCart(form) {
    "use server";
    if (process.env.BROKEN) {
      throw new Error("this version cannot add to the cart");
    }
    (await cookies()).set("cart", `${form.get("item")}-from-${shelf}`);
  }

  return (
    <form action={addToCart}>
      <p>{`cart: ${cart}`}</p>
      <input name="item" />
    </form>
  );
}

export default function Shop() {
  return (
    <>
      <Banner />
      <Suspense>
        <Cart />
      </Suspense>
    </>
  );
}
