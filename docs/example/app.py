"""A shop that keeps its orders in PostgreSQL."""

import os
import socket
from contextlib import closing

import psycopg2
from flask import Flask, request

DATABASE_URL = os.environ["DATABASE_URL"]

app = Flask(__name__)


def query(statement, *values):
    """Runs one statement in a transaction of its own, and returns its rows."""
    with closing(psycopg2.connect(DATABASE_URL, connect_timeout=3)) as connection:
        with connection, connection.cursor() as cursor:
            cursor.execute(statement, values)
            return cursor.fetchall()


@app.get("/")
def home():
    return f"Welcome to the shop. This is container {socket.gethostname()}.\n"


@app.get("/orders")
def list_orders():
    rows = query("SELECT id, item FROM orders ORDER BY id DESC LIMIT 20")
    return [{"id": number, "item": item} for number, item in rows]


@app.post("/orders")
def add_order():
    item = request.form["item"]
    rows = query("INSERT INTO orders (item) VALUES (%s) RETURNING id", item)
    return {"id": rows[0][0], "item": item}, 201


@app.get("/health")
def health():
    # This leaves the database out: restarting the web app would not bring it back.
    return "ok\n"


@app.errorhandler(psycopg2.OperationalError)
def database_is_down(error):
    app.logger.error("cannot reach the database: %s", error)
    return {"error": "the database is unavailable"}, 503
