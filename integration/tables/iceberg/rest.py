"""PyIceberg's SqlCatalog behind the part of the REST catalog protocol that firn and the readers use."""

import http.server
import json
import os
import threading
import urllib.parse

from pyiceberg import exceptions
from pyiceberg.catalog.rest import CreateTableRequest
from pyiceberg.catalog.sql import SqlCatalog
from pyiceberg.table import CommitTableRequest

STATUS = {
    exceptions.NoSuchTableError: 404, exceptions.NoSuchNamespaceError: 404, exceptions.CommitFailedException: 409,
    exceptions.NamespaceAlreadyExistsError: 409, exceptions.TableAlreadyExistsError: 409,
}


class Handler(http.server.BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def route(self, path, body):
        catalog = self.server.catalog
        match self.command, path:
            case "GET", ["config"]:
                return {"defaults": {}, "overrides": {}}
            case "GET", ["namespaces"]:
                return {"namespaces": catalog.list_namespaces()}
            case "POST", ["namespaces"]:
                catalog.create_namespace(tuple(body["namespace"]))
                return body
            case "GET" | "HEAD", ["namespaces", namespace]:
                return {"namespace": [namespace], "properties": catalog.load_namespace_properties(namespace)}
            case "GET", ["namespaces", namespace, "tables"]:
                return {"identifiers": [{"namespace": [namespace], "name": t[-1]} for t in catalog.list_tables(namespace)]}
            case "POST", ["namespaces", namespace, "tables"]:
                new = CreateTableRequest(**{"location": None, "write-order": None, **body})
                table = catalog.create_table((namespace, new.name), new.table_schema, new.location, new.partition_spec,
                                             properties=new.properties)
            case "GET" | "HEAD", ["namespaces", namespace, "tables", name]:
                table = catalog.load_table((namespace, name))
            case "POST", ["namespaces", namespace, "tables", name]:
                commit = CommitTableRequest(**{"identifier": {"namespace": [namespace], "name": name}, **body})
                table = catalog.commit_table(catalog.load_table((namespace, name)), commit.requirements, commit.updates)
                if self.server.lose_responses:
                    raise TimeoutError("the commit has succeeded")
            case _:
                raise exceptions.NoSuchTableError(self.path)
        return {"metadata-location": table.metadata_location, "metadata": json.loads(table.metadata.model_dump_json())}

    def respond(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        try:
            path = urllib.parse.urlparse(self.path).path.split("/")[2:]
            status, response = 200, self.route(path, json.loads(body or "{}"))
        except Exception as error:
            status = STATUS.get(type(error), 500)
            kind = type(error).__name__.replace("Error", "Exception")
            response = {"error": {"message": str(error), "type": kind, "code": status}}
        data = b"" if self.command == "HEAD" else json.dumps(response).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    do_GET = do_HEAD = do_POST = respond


def start():
    """Serves a new catalog in the current directory, on loopback. The result has the attributes url and catalog."""
    server = http.server.HTTPServer(("127.0.0.1", 0), Handler)
    server.catalog = SqlCatalog("rest", uri="sqlite:///catalog.db", warehouse="file://" + os.path.abspath("warehouse"))
    server.url, server.lose_responses = f"http://127.0.0.1:{server.server_port}", False
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server
