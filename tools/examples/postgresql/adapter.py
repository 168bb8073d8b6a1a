"""A raftstress adapter for PostgreSQL (Debian: postgresql and python3-psycopg2). It reads only from the primary."""
from typing import Any

import psycopg2
from psycopg2.errors import DeadlockDetected, FeatureNotSupported, ReadOnlySqlTransaction, SerializationFailure


def connect(node: Any) -> Any:
    session = psycopg2.connect(f"host={node.host} port={node.port} user=postgres")
    session.autocommit = True
    return session


def query(client: Any, sql: str, *values: str) -> Any:
    """The first column of the first row, or None."""
    with client.cursor() as cursor:
        cursor.execute(sql, values)
        return cursor.fetchone()[0] if cursor.description and cursor.rowcount else None


def setup(client: Any, nodes: list[Any]) -> None:
    query(client, "CREATE TABLE IF NOT EXISTS registers (name text PRIMARY KEY, value text)")


def get(client: Any, key: str) -> Any:
    """A standby's data may be stale. It refuses a locking read as it refuses a write."""
    return query(client, "SELECT value FROM registers WHERE name = %s FOR KEY SHARE", key)


def set(client: Any, key: str, value: str) -> None:
    query(client, "INSERT INTO registers VALUES (%s, %s) ON CONFLICT (name) DO UPDATE SET value = %s",
          key, value, value)


def cas(client: Any, key: str, old: str, new: str) -> bool:
    return bool(query(client, "UPDATE registers SET value = %s WHERE name = %s AND value = %s RETURNING true",
                      new, key, old))


def transact_at(level: str, client: Any, steps: list[tuple[str, str, Any]]) -> list[Any]:
    """The other adapters in this directory make this their transact(). A standby refuses READ WRITE."""
    reads = []
    try:
        query(client, f"BEGIN ISOLATION LEVEL {level} READ WRITE")
        for kind, key, value in steps:
            if kind == "read":
                reads.append(query(client, "SELECT value FROM registers WHERE name = %s", key))
            else:
                query(client, "INSERT INTO registers VALUES (%s, %s) "
                              "ON CONFLICT (name) DO UPDATE SET value = registers.value || %s", key, value, value)
    except psycopg2.Error:
        query(client, "ROLLBACK")
        raise
    query(client, "COMMIT")
    return reads


def not_executed(error: Exception) -> bool:
    return isinstance(error, (ReadOnlySqlTransaction, FeatureNotSupported, SerializationFailure, DeadlockDetected))


def leads(client: Any) -> bool:
    return bool(query(client, "SELECT NOT pg_is_in_recovery()"))
