"""Database clients that behave like OpenStack's connection pools.

They connect through the host's proxy, ping before each transaction, and reconnect if needed.

    python3 - LOGIN SECONDS < database_clients.py     LOGIN: an option file

Prints a line per transaction: its end time, the member that ran it, and its error, if any.
"""

import random
import sys
import threading
import time

import pymysql

CLIENTS = 12


def work(number: int, login: str, end: float) -> None:
    connection = pymysql.connect(read_default_file=login, host="127.0.0.1", database="keystone")
    member = "none"
    while time.time() < end:
        # A new key each time: another member may not have applied the previous transaction yet.
        row = f"nines-test-{number}-{time.time():.3f}"
        try:
            connection.ping(reconnect=True)
            with connection.cursor() as cursor:
                cursor.execute("SELECT @@hostname")
                ((member,),) = cursor.fetchall()
                cursor.execute("INSERT INTO config_register VALUES (%s, 'x')", (row,))
                cursor.execute("SELECT SLEEP(0.1)")
                cursor.execute("DELETE FROM config_register WHERE type = %s", (row,))
            connection.commit()
            print(time.time(), member, flush=True)
        except pymysql.MySQLError as error:
            print(time.time(), member, str(error).replace("\n", " "), flush=True)
        time.sleep(random.random())


if __name__ == "__main__":
    deadline = time.time() + float(sys.argv[2])
    threads = [threading.Thread(target=work, args=(number, sys.argv[1], deadline)) for number in range(CLIENTS)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
